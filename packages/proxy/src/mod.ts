export { FetchedAccess } from './access/fetched-access.ts'
export type { ProxyAccess } from './access/guarded-call.ts'
export type { ProxyLimits, ProxyOptions } from './options.ts'
export {
  RemotingProxy,
  type RemotingProxyDeps,
  type RemotingProxyOptions,
} from './relay/remoting-proxy.ts'
export { type ServedGrpc, serveGrpc } from './serve-grpc.ts'
export type { GrpcServerOptions } from './transport/grpc-server.ts'
