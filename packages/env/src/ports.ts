// The four ports: time, randomness, files and sockets. Every package below `apogee` reaches the outside world only
// through these interfaces, so a whole broker can run in a simulator. `@apogee/env/node` implements them with the real
// machine, `@apogee/env/sim` with a simulated world that one seed replays.

/** Time. Use the monotonic clock to measure intervals, and the wall clock for timestamps on disk and on the wire. */
export interface Clock {
  /** Milliseconds since an arbitrary start, with fractions. Never goes back. */
  monotonicMs(): number
  /** Whole milliseconds since 1970. Can jump when an operator or NTP sets the clock. */
  wallMs(): number
  /** Runs `task` once, `delayMs` from now or a little later. A pending timer does not keep the process alive. */
  after(delayMs: number, task: () => void): Timer
  /** Runs `task` after all I/O events that are ready now have been handled. Callers use it to close a batch. */
  soon(task: () => void): void
  /** Runs `task` after the event that is being handled now, and never later than a `soon` task set at the same time. */
  endOfEvent(task: () => void): void
  /** Whether connections have recently had to wait to be accepted. */
  isAccepting?(): boolean
  /** Runs `task` once the current event and all promise reactions that it has caused have ended, before any other event. */
  afterReactions?(task: () => void): void
  /** The total time that the event loop has waited for events. */
  idleMs?(): number
}

export interface Timer {
  cancel(): void
}

export interface Random {
  /** A whole number in [0, bound). */
  below(bound: number): number
}

export type Done = (error: DiskError | null) => void

/** A failed disk call. `code` is the errno name: EIO, ENOSPC, ENOENT, … `diskErrorKind` classifies it. */
export interface DiskError extends Error {
  readonly code: string
}

/**
 * Files. Paths are absolute. Synchronous calls throw a DiskError. Asynchronous calls pass it to `done`, which is always
 * called in a later turn of the event loop, never before the call returns.
 * Data is durable only after `sync`. A name that was created, renamed or removed is durable only after `syncDirectory` of
 * its folder.
 * A server that is serving modifies files only with asynchronous calls, so that a stalled disk does not delay reads.
 */
export interface Disk {
  /**
   * Whether the rules of Windows apply: some names are refused (`windowsName`), files have no holes, `syncDirectory` does
   * nothing, and `rename` fails with EPERM onto an open file or a folder, and for a folder that contains an open file.
   */
  readonly isWindows?: boolean
  /**
   * Opens a file for reading and writing. `create` makes a missing file and its folders. `size` extends a shorter file
   * with a hole, which takes no space on the device. Throws ENOENT when the file is missing and `create` is not set.
   */
  open(path: string, options?: OpenOptions): DiskFile
  exists(path: string): boolean
  /**
   * Lists the names in a folder, sorted, without those that other systems leave there (`isForeignName`). Empty when the
   * folder does not exist.
   */
  list(folder: string): string[]
  /** Returns the size in bytes, the bytes allocated on the device and the time of the last change; `null` when missing. */
  stat(
    path: string,
  ): { size: number; allocated: number; modifiedMs: number; isFolder: boolean } | null
  makeFolder(folder: string): void
  rename(from: string, to: string): void
  /** Removes a file, or a folder in which `list` finds nothing. Does nothing when the path is missing. */
  remove(path: string): void
  syncDirectory(folder: string): void
  /**
   * Returns the space of the file system that holds `path`, in bytes. `free` is what an unprivileged user may still take.
   * `total` excludes unused reserved blocks, so that `1 - free / total` is the usage that `df` and Apache RocketMQ report.
   */
  space(path: string): { total: number; free: number }
  /**
   * Writes many small pieces to many files outside the event loop: opens, writes, syncs (if asked) and closes each file.
   * Meant for derived data that is spread over thousands of files. Stops at the first error. Concurrent calls run one
   * after the other. The bytes must not change until `done`.
   */
  writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void
  /**
   * Performs the changes in order outside the event loop, and stops at the first error. Concurrent calls interleave.
   * `isUrgent` is for the few calls that the commit log waits for: they do not queue behind other calls.
   */
  apply(changes: readonly DiskChange[], done: Done, isUrgent?: boolean): void
  /**
   * Locks the store for this process. Returns `null` when another live process, or this one, already holds the lock.
   * `path` is the lock file; it is created when missing. The operating system releases the lock when the process ends,
   * even after a crash.
   */
  lock(path: string): DiskLock | null
  /**
   * Identifies the current boot of the machine. As long as the id is unchanged, everything that any process wrote can be
   * read back, synced or not, because the page cache has survived. `null` when the system has no such id.
   */
  bootId(): string | null
  /**
   * Identifies a file, so that it can be told from its copies. A rename, a reboot and a snapshot of the volume keep the id.
   * `null` when the file is missing. Left out by a disk that has no such ids.
   */
  fileId?(path: string): string | null
}

export interface OpenOptions {
  create?: boolean
  size?: number
  /**
   * Promises that `write` only appends, that everything behind the end is a hole, and that each write is synced. The disk
   * may then write zeros ahead of the end, up to `size`, to make these syncs faster.
   */
  syncedAppends?: boolean
  /** For a file with secrets: only its owner may read it, also in a folder that is shared with a group. */
  ownerOnly?: boolean
  /** For a file that is only read, so that its folder may be read-only. The other options then have no effect. */
  readOnly?: boolean
}

export interface DiskLock {
  release(): void
  /**
   * False when a broker of Apache's may have the store open without this lock noticing. Left out when that cannot happen.
   */
  readonly seesOthers?: boolean
}

export type DiskChange =
  | { kind: 'remove' | 'syncDirectory'; path: string }
  | { kind: 'rename'; path: string; to: string }
  | DiskReplacement

/**
 * Replaces the content from `position` (default 0) on with `chunks`, extends the file to `size`, and syncs it. Creates a
 * missing file and its folders.
 */
export interface DiskReplacement extends Pick<OpenOptions, 'size' | 'ownerOnly'> {
  kind: 'replace'
  path: string
  position?: number
  chunks: readonly Uint8Array[]
}

export interface DiskPiece {
  path: string
  /** The file is created sparse with this size when it is missing, and extended when it is shorter. */
  size: number
  position: number
  bytes: Uint8Array
}

/** `urgent` reads do not wait for the threads of `background` reads. */
export type ReadLane = 'urgent' | 'background'

export interface DiskFile {
  readonly path: string
  size(): number
  /**
   * Reads up to `length` bytes and returns how many were read: fewer than `length` only at the end of the file.
   *
   * With `onLateReturn`, a read that hangs for 2 s throws EINPROGRESS, and calls that function once the disk has answered.
   */
  readNow(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    onLateReturn?: () => void,
  ): number
  /**
   * A server that is serving always names a `lane`. However many such reads are pending, they leave writes and syncs their
   * threads. Reads without a lane compete for them.
   *
   * `costMs` is the time of the system call, divided by the number of calls that ran at the same time. A disk reports it if
   * the time until `done` would mislead, as behind a busy event loop.
   */
  read(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number, costMs?: number) => void,
    lane?: ReadLane,
  ): void
  /** Writes all of `chunks` back to back, starting at `position`. The bytes must not change until `done`. */
  write(chunks: readonly Uint8Array[], position: number, done: Done): void
  writeNow(bytes: Uint8Array, position: number): void
  /**
   * Calls fdatasync. Success makes every write durable that was done before this call. Never retry a failed sync: the
   * kernel may have marked the unwritten pages clean, so a second call can succeed without writing them.
   */
  sync(done: Done): void
  syncNow(): void
  truncate(size: number): void
  /** Closes the file. Calls under way still complete; later calls fail with EBADF. */
  close(): void
}

/** Stream sockets. A socket delivers bytes as they arrive and sends bytes in order; it knows nothing of frames. */
export interface Net {
  /** Listens on `port`; 0 asks for any free port. `ready` gets the port in use, or the error (EADDRINUSE, EACCES, …). */
  listen(
    options: ListenOptions,
    accept: (socket: Socket) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener
  /**
   * Connects. The caller must set `socket.events` before the current turn ends. A failure is reported by `closed(error)`.
   */
  connect(options: ConnectOptions): Socket
  /**
   * Resolves a host name to all its addresses; an IP address resolves to itself. `done` is called once, in a later turn,
   * and after LOOKUP_TIMEOUT_MS at the latest. While DNS is slow or down, it gets the last known addresses.
   */
  lookup(host: string, done: LookupDone): void
}

/**
 * Gets at least one address, or an error whose `code` is ENOTFOUND (no such name), ELOOKUPTIMEOUT (no answer in time), or
 * another code of the system's resolver, such as EAI_AGAIN.
 */
export type LookupDone = (error: Error | null, addresses: readonly string[]) => void

export interface ListenOptions {
  host: string
  port: number
  backlog?: number
  /** Marks a replication or Raft port, for a Net that applies TLS settings. */
  purpose?: 'replication'
  /**
   * Accepts TLS beside plain text on the same port: a connection whose first byte is 0x16 starts a TLS handshake. The
   * function is called for each handshake, so renewed certificates take effect without a restart. When it returns null, TLS
   * is off and the connection is treated as plain text. Writes to an accepted socket wait for that first byte.
   */
  tls?: () => TlsIdentity | null
  /** Time a TLS handshake may take. Default 10,000. */
  tlsHandshakeTimeoutMs?: number
  /** The protocols of which a client may choose one in its TLS handshake (ALPN), for example `h2`. */
  tlsProtocols?: readonly string[]
  /**
   * Lets load balancers begin their connections with a header of the PROXY protocol. Such a connection is accepted after
   * its header, with the `remoteAddress` and `remotePort` of the client.
   */
  proxyHeader?: ProxyHeaderOptions
  /** Turns on TCP keep-alive for accepted connections: see ConnectOptions. */
  keepAliveMs?: number
}

export interface ProxyHeaderOptions {
  /** Whether a peer may send the header. It may also leave it out. */
  isBalancer(address: string): boolean
  /** Called when a connection is closed because its header is malformed, late, or from another peer. */
  refused(address: string, reason: string): void
}

export interface TlsIdentity {
  key: string | Uint8Array
  cert: string | Uint8Array
  ca?: string | Uint8Array
  /** Refuses clients that have no certificate signed by `ca`. */
  requireClientCert?: boolean
}

export interface ConnectOptions {
  /** An address, or a name. A name is resolved for each connection, as by `lookup`, and all its addresses are tried. */
  host: string
  port: number
  /** Marks a connection to a replication or Raft port, for a Net that applies TLS settings. Apache's has no TLS. */
  purpose?: 'replication' | 'apache-replication'
  /** Time to connect, from the end of the lookup on. Default 3,000. */
  timeoutMs?: number
  /**
   * Turns on TCP keep-alive: after this long without traffic the kernel probes the peer's machine each second, and closes
   * the connection with EINPROGRESS after ten probes without an answer. A peer that is only paused or busy stays connected.
   */
  keepAliveMs?: number
  tls?: {
    ca?: string | Uint8Array
    cert?: string | Uint8Array
    key?: string | Uint8Array
    pfx?: Uint8Array
    passphrase?: string
    minVersion?: string
    maxVersion?: string
    ciphers?: string
    secureProtocol?: string
    checkServerIdentity?: (hostname: string, certificate: object) => Error | undefined
    rejectUnauthorized?: boolean
    servername?: string
  }
}

export interface Listener {
  readonly port: number
  /** Stops accepting connections. Connections that are already open stay open. */
  close(done?: () => void): void
}

export interface Socket {
  /** Set by the owner as soon as it gets the socket. */
  events: SocketEvents
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly encrypted: boolean
  /**
   * Sends bytes. `sent` is called once the bytes are handed to the kernel or dropped; until then the caller must not
   * change them. Returns false when more than the high-water mark is waiting: stop writing until `drained`.
   */
  write(bytes: Uint8Array, sent?: () => void): boolean
  /** Bytes passed to `write` that the kernel has not taken yet. */
  readonly pendingBytes: number
  pause(): void
  resume(): void
  /**
   * Sends what is queued, then closes this side. Data from the peer is still delivered until the peer closes too, or
   * until it has taken too long to do so.
   */
  end(): void
  /** Closes at once. */
  destroy(error?: Error): void
}

export interface SocketEvents {
  connected?(): void
  /** Receives bytes. The receiver may keep the buffer. */
  data(bytes: Buffer): void
  /**
   * Called instead of `data` when it is defined and the socket supports it. The bytes are valid only until the call
   * returns, because one buffer serves all sockets; `data` needs a new buffer for each read.
   */
  lent?(bytes: Buffer): void
  drained(): void
  /** The last event of a socket; comes exactly once. */
  closed(error: Error | null): void
}

/** The four ports together; components take it as `env`. */
export interface Env {
  clock: Clock
  random: Random
  disk: Disk
  net: Net
}
