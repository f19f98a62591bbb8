// For the tests in e2e/. These names are not part of the public API.

export type { NodeStatus } from '../commands/cluster/cluster-status.ts'
export { readNodes } from '../commands/cluster/node-folders.ts'
export { NodeProcess } from '../commands/cluster/node-process.ts'
export { startGrpcPort } from '../process/grpc-port.ts'
export { selfSignedIdentity } from '../tls/self-signed.ts'
export { startAddressServer } from './address-server.ts'
export { allCommands, type ListedCommand } from './all-commands.ts'
export { ApogeeProcess, type LogLine, runToEnd, testFolder } from './apogee-process.ts'
export { issue } from './certificates.ts'
export { type Family, parsePrometheus } from './parse-prometheus.ts'
export { RawClient } from './raw-client.ts'
export { type CliResult, runCli } from './run-cli.ts'
