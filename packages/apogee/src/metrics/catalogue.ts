import { BROKER_SECTIONS } from './broker-catalogue.ts'
import { families, type MetricFamily, type MetricSection } from './metric-family.ts'
import { REPLICATION_SECTIONS } from './replication-catalogue.ts'

const PROCESS: MetricSection = {
  title: 'Every process',
  introduction: 'Reported once per process, even if it runs multiple servers.',
  families: [
    ...families('gauge', ['version', 'node'], {
      apogee_build_info: 'Always 1; the labels give the versions of Apogee and of Node.js.',
    }),
    ...families('gauge', [], {
      apogee_ready: '1 if /readyz returns 200, otherwise 0.',
      process_start_time_seconds: 'Unix time at which the process started.',
      process_resident_memory_bytes: 'Resident memory of the process.',
      process_open_fds: 'Open file descriptors, including sockets. Linux only.',
      process_max_fds: 'Maximum number of open file descriptors. Linux only.',
      nodejs_heap_size_used_bytes: 'JavaScript heap in use.',
      nodejs_external_memory_bytes:
        'Memory of buffers and other objects outside the JavaScript heap.',
      nodejs_eventloop_lag_p99_seconds:
        '99th percentile of the event loop delay in the last minute, sampled every 100 ms.',
      nodejs_eventloop_lag_max_seconds:
        'Longest event loop delay in the last minute, sampled every 100 ms.',
    }),
    ...families('counter', [], {
      process_cpu_seconds_total: 'User and system CPU time of the process.',
    }),
    ...families('gauge', ['use'], {
      apogee_tls_certificate_expiry_timestamp_seconds:
        'Unix time at which the first certificate of a file expires; use is server or client for a chain, and ca or peer_ca for a trust file.',
    }),
  ],
}

const NAME_SERVER: MetricSection = {
  title: 'NameServer',
  introduction:
    'These series also have the label `node_type="namesrv"`. Each NameServer reports its own view.',
  families: [
    ...families('gauge', ['cluster', 'role'], {
      apogee_namesrv_brokers:
        'Registered brokers; role is master or slave. A Raft follower counts as a slave.',
    }),
    ...families('gauge', ['cluster', 'node_id'], {
      apogee_namesrv_broker_has_master:
        '1 if a broker name has a master, otherwise 0. When its last broker stops or fails, the series stays at 0 until the name returns or is retired. A name whose registered brokers are all standbys has no series.',
    }),
    ...families('gauge', [], { apogee_namesrv_topics: 'Topics that have a route.' }),
    ...families('counter', ['request_code', 'response_code'], {
      apogee_namesrv_requests_total: 'Requests handled by the NameServer.',
    }),
  ],
}

const GRPC: MetricSection = {
  title: 'gRPC port',
  introduction: 'A proxy or broker reports these after its first gRPC connection.',
  families: [
    ...families('gauge', [], { apogee_grpc_connections: 'Open gRPC connections.' }),
    ...families('counter', ['method', 'status'], {
      apogee_grpc_calls_total: 'Completed calls, by gRPC status.',
    }),
    ...families('histogram', ['method'], {
      apogee_grpc_latency: 'Latency of gRPC calls in milliseconds, including long-polling time.',
    }),
  ],
}

const REMOTING_PROXY: MetricSection = {
  title: 'Remoting clients of a proxy',
  introduction:
    'A proxy or broker reports these after the first remoting connection to `remotingListenPort`.',
  families: [
    ...families('gauge', [], {
      apogee_proxy_remoting_connections: 'Open connections of remoting clients.',
      apogee_proxy_remoting_kept_bytes:
        'Memory for copies of requests and heartbeats, which are sent again if a broker fails. At most connectionMemoryMax.',
    }),
    ...families('counter', [], {
      apogee_proxy_remoting_requests_total:
        'Requests for one broker, such as sends, pulls and commits.',
      apogee_proxy_remoting_resent_total:
        'Requests that were sent again after their broker had failed or been replaced.',
    }),
    ...families('counter', ['reason'], {
      apogee_proxy_remoting_refusals_total:
        'Requests that the proxy refused itself, including one-way requests that it dropped.',
    }),
  ],
}

const ACCESS: MetricSection = {
  title: 'Access control',
  introduction:
    'Each server reports these, with the labels of its other series. Without [access control](../operating/access-control.md) it reports only the first.',
  families: [
    ...families('gauge', ['mode'], {
      apogee_access_mode:
        '1 for the current access control mode, otherwise 0; mode is off, dry-run or enforcing.',
    }),
    ...families('counter', ['reason'], {
      apogee_access_refusals_total:
        'Requests that access control denied, or would have denied in a dry run.',
    }),
    ...families('gauge', [], {
      apogee_access_users: 'Users known to the server.',
      apogee_access_unsynced_peers: 'Servers that may be missing user changes from this broker.',
    }),
    ...families('counter', [], {
      apogee_access_sync_failures_total:
        'Failed user synchronizations between this broker and other servers.',
      apogee_access_audit_lost_total: 'Entries that could not be written to the audit log.',
    }),
  ],
}

/** Every metric of every server. A page cannot have a metric that is missing here. */
export const METRIC_SECTIONS: readonly MetricSection[] = [
  PROCESS,
  ...BROKER_SECTIONS,
  ...REPLICATION_SECTIONS,
  NAME_SERVER,
  GRPC,
  REMOTING_PROXY,
  ACCESS,
]

const HISTOGRAM_SUFFIXES = ['_bucket', '_sum', '_count']

/** The family of each name that a sample can have. */
export const FAMILY_OF_SAMPLE: ReadonlyMap<string, MetricFamily> = new Map(
  METRIC_SECTIONS.flatMap((section) => section.families).flatMap((family) => {
    const suffixes = family.type === 'histogram' ? HISTOGRAM_SUFFIXES : ['']
    return suffixes.map((suffix) => [family.name + suffix, family] as const)
  }),
)
