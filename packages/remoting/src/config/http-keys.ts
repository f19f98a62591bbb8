/** Keys of the HTTP port for probes and metrics, which every server has. */
export const httpKeys = {
  httpPort: {
    type: 'int',
    default: -1,
    min: -1,
    max: 65_535,
    own: true,
    help: 'Probes, metrics and the console are served over HTTP on this port (`--http-port`). With 0 the server takes any free port, and with -1 none. `apogee start` takes 8082 unless the key is set.',
  },
  httpHost: {
    type: 'string',
    form: 'host',
    default: '127.0.0.1',
    own: true,
    help: 'The HTTP port listens on this address only (`--http-host`). With 0.0.0.0 it listens on all interfaces.',
  },
  consoleMode: {
    type: 'enum',
    choices: ['ON', 'READ_ONLY', 'OFF'],
    default: 'ON',
    own: true,
    protects: true,
    help: 'Whether httpPort serves the web console, and whether that can change anything (`--console-mode`).',
  },
  consoleHosts: {
    type: 'string',
    form: 'hosts',
    default: '',
    own: true,
    help: 'Without access control the console answers only on loopback. Under these host names it answers everybody who can reach httpPort (`--console-hosts`).',
  },
} as const

/** Apache's keys for the export of metrics, which brokers and proxies have. */
export const exporterKeys = {
  metricsExporterType: {
    type: 'string',
    default: 'DISABLE',
    help: 'With PROM the server opens metricsPromExporterPort, which serves the same as httpPort. Metrics are never pushed: OTLP_GRPC and LOG get a warning.',
  },
  metricsPromExporterPort: {
    type: 'int',
    default: 5557,
    max: 65_535,
    help: 'With metricsExporterType=PROM, Prometheus reads /metrics at this port. With 0 the server takes any free port, as it does with a warning when the key is not set and 5557 is in use.',
  },
  metricsPromExporterHost: {
    type: 'string',
    form: 'host',
    default: '',
    help: 'metricsPromExporterPort listens on this address only. When it is empty, bindAddress is used.',
  },
  metricsLabel: {
    type: 'string',
    default: '',
    help: 'Every series of the process also gets these labels, as in `zone:a,tier:gold`. A label of the series itself wins.',
  },
} as const
