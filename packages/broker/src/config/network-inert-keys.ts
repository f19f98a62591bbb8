import { providerKeys } from '@apogee/access'
import { type ConfigKey, inertKeys } from '@apogee/remoting'

/** Keys of NettyServerConfig, NettyClientConfig and AuthConfig that have no effect here, grouped by the reason. */
export const networkInertKeys: readonly ConfigKey[] = [
  ...inertKeys(
    'ignored',
    'One event loop handles all connections, so there are no thread pools or buffer pools to configure.',
    [
      ['serverWorkerThreads', 'int', 8],
      ['serverCallbackExecutorThreads', 'int', 0],
      ['serverSelectorThreads', 'int', 3],
      ['serverOnewaySemaphoreValue', 'int', 256],
      ['serverAsyncSemaphoreValue', 'int', 64],
      ['serverSocketSndBufSize', 'int', 0],
      ['serverSocketRcvBufSize', 'int', 0],
      ['writeBufferHighWaterMark', 'int', 0],
      ['writeBufferLowWaterMark', 'int', 0],
      ['serverNettyWorkerGroupEnable', 'bool', true],
      ['serverPooledByteBufAllocatorEnable', 'bool', true],
      ['useEpollNativeSelector', 'bool', false],
      ['clientWorkerThreads', 'int', 4],
      ['clientCallbackExecutorThreads', 'int', 2],
      ['clientOnewaySemaphoreValue', 'int', 65535],
      ['clientAsyncSemaphoreValue', 'int', 65535],
      ['clientSocketSndBufSize', 'int', 0],
      ['clientSocketRcvBufSize', 'int', 0],
      ['clientPooledByteBufAllocatorEnable', 'bool', false],
      ['disableCallbackExecutor', 'bool', false],
      ['disableNettyWorkerGroup', 'bool', false],
    ],
  ),
  ...inertKeys('ignored', 'The backlog is always 1024.', [['serverSocketBacklog', 'int', 1024]]),
  ...inertKeys('ignored', 'A timeout fails only the request; the connection stays open.', [
    ['channelNotActiveInterval', 'long', 60000],
    ['clientCloseSocketIfTimeout', 'bool', true],
    ['maxReconnectIntervalTimeSeconds', 'long', 60],
    ['enableReconnectForGoAway', 'bool', true],
  ]),
  ...inertKeys(
    'ignored',
    'Shutdown is always graceful: the server finishes pending requests within --shutdown-timeout.',
    [
      ['enableShutdownGracefully', 'bool', false],
      ['shutdownWaitTimeSeconds', 'int', 30],
    ],
  ),
  ...inertKeys('later', 'Connecting to NameServers through a SOCKS proxy is not supported.', [
    ['socksProxyConfig', 'string', '{}', 'secret'],
  ]),
  ...providerKeys,
  ...inertKeys(
    'ignored',
    'Access control has one implementation, which holds all users in memory and checks every request.',
    [
      ['configName', 'string', ''],
      ['clusterName', 'string', ''],
      ['authConfigPath', 'string', ''],
      ['userCacheMaxNum', 'int', 1000],
      ['userCacheExpiredSecond', 'int', 600],
      ['userCacheRefreshSecond', 'int', 60],
      ['aclCacheMaxNum', 'int', 1000],
      ['aclCacheExpiredSecond', 'int', 600],
      ['aclCacheRefreshSecond', 'int', 60],
      ['statefulAuthenticationCacheMaxNum', 'int', 10000],
      ['statefulAuthenticationCacheExpiredSecond', 'int', 60],
      ['statefulAuthorizationCacheMaxNum', 'int', 10000],
      ['statefulAuthorizationCacheExpiredSecond', 'int', 60],
    ],
  ),
  ...inertKeys('ignored', 'The broker always retries all of its NameServers.', [
    ['isScanAvailableNameSrv', 'bool', true],
    ['scanAvailableNameSrv', 'bool', true],
  ]),
]
