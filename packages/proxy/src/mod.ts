export type { ProxyAccess } from './access/guarded-call.ts'
export type { ProxyLimits, ProxyOptions } from './options.ts'
export { type ServedGrpc, serveGrpc } from './serve-grpc.ts'
export type { GrpcServerOptions } from './transport/grpc-server.ts'
