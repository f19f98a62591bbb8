export { applyNow } from './apply-now.ts'
export { discardSocket, NO_EVENTS } from './discard-socket.ts'
export { type DiskErrorKind, diskErrorKind, errnoName, isDiskBroken, isNoSpace } from './errno.ts'
export { DiskFailure, diskFailure } from './failures.ts'
export { coversPages, type FileRange, sharesPage } from './file-range.ts'
export { ForwardingSocket } from './forwarding-socket.ts'
export { IdleCache } from './idle-cache.ts'
export { NamePlaces } from './name-places.ts'
export type {
  Clock,
  ConnectOptions,
  Disk,
  DiskChange,
  DiskError,
  DiskFile,
  DiskLock,
  DiskPiece,
  Done,
  Env,
  Listener,
  ListenOptions,
  LookupDone,
  Net,
  OpenOptions,
  ProxyHeaderOptions,
  Random,
  ReadLane,
  Socket,
  SocketEvents,
  Timer,
  TlsIdentity,
} from './ports.ts'
export { isHostName, LOOKUP_TIMEOUT_MS } from './resolver.ts'
export { inSlices, runInSlices, TimeSlices } from './time-slices.ts'
export { TurnQueue } from './turn-queue.ts'
export { asPromise, sleep, within } from './waits.ts'
export { windowsName } from './windows-names.ts'
