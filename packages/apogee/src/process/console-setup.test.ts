import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { TlsStatus } from '@apogee/protocol'
import { DEFAULT_TLS_STATUS } from '../tls/default-tls.ts'
import { consoleSetup } from './console-setup.ts'

function openTo(
  hasAccessControl: boolean | null,
  status: Partial<TlsStatus> = {},
  cert?: string,
): string {
  const tls = {
    tlsStatus: () => ({ ...DEFAULT_TLS_STATUS, ...status }),
    ...(cert && { clientTls: { cert } }),
  }
  const values = { consoleMode: 'ON', consoleHosts: '' } as const
  return consoleSetup({ values, hasAccessControl, nameservers: [], ownPorts: [], tls }).settings
    .openTo
}

test('a console is not open on easier terms than the cluster behind it', () => {
  equal(openTo(false), 'none')
  equal(openTo(true), 'all')
  equal(openTo(true, { mode: 'enforcing' }), 'tls')
  equal(openTo(true, { mode: 'enforcing', clientCertificates: 'require' }), 'none')
  equal(openTo(null), 'all')
  equal(openTo(null, {}, 'the certificate that the console shows'), 'none')
})
