// An in-memory S3 service that imitates the addressing styles and errors of providers that tests cannot run. It acts as
// rclone's HTTP proxy, so it receives the requests for every host. It does not verify signatures.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

export const MOCK_HOST = 's3.invalid'
const BUCKET = 'mq-backups'
const MODIFIED = new Date(1_700_000_000_000)

export interface Refusal {
  readonly status: number
  readonly code: string
  /** Selects the requests to refuse. The default is all. */
  readonly applies?: (method: string, key: string) => boolean
}

export class S3Mock {
  readonly objects: Map<string, { body: Buffer; mtime: string }> = new Map()
  /** The error code for requests that have the bucket in their path. Null accepts them. */
  pathStyleError: string | null = null
  refusal: Refusal | null = null
  private readonly server = createServer((request, response) => {
    this.answer(request, response).catch(() => response.destroy())
  })

  /** Resolves to the URL of the proxy. */
  async start(): Promise<string> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.server.close().closeAllConnections()
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request)
    const { hostname, pathname, searchParams } = new URL(request.url!)
    const isPathStyle = hostname === MOCK_HOST
    const path = isPathStyle ? pathname.slice(1) : hostname.split('.')[0] + pathname
    const [bucket, ...names] = decodeURIComponent(path).split('/')
    const [method, key] = [request.method!, names.join('/')]
    const refuse = (status: number, code: string): void =>
      void response.writeHead(status).end(`<Error><Code>${code}</Code><Message>-</Message></Error>`)
    if (isPathStyle && this.pathStyleError !== null) return refuse(403, this.pathStyleError)
    if (this.refusal !== null && this.refusal.applies?.(method, key) !== false)
      return refuse(this.refusal.status, this.refusal.code)
    if (bucket !== BUCKET) return refuse(404, 'NoSuchBucket')
    if (key === '') return void response.end(this.listing(searchParams))
    if (method === 'PUT')
      this.objects.set(key, { body, mtime: String(request.headers['x-amz-meta-mtime']) })
    const object = this.objects.get(key)
    if (object === undefined) return refuse(404, 'NoSuchKey')
    if (method === 'DELETE') this.objects.delete(key)
    const content = method === 'GET' || method === 'HEAD' ? object.body : Buffer.alloc(0)
    response.writeHead(200, {
      etag: `"${createHash('md5').update(object.body).digest('hex')}"`,
      'last-modified': MODIFIED.toUTCString(),
      'x-amz-meta-mtime': object.mtime,
      'content-length': content.length,
    })
    response.end(content)
  }

  private listing(query: URLSearchParams): string {
    const prefix = query.get('prefix') ?? ''
    const entries = new Set<string>()
    for (const [key, { body }] of this.objects) {
      if (!key.startsWith(prefix)) continue
      const slash = query.get('delimiter') ? key.indexOf('/', prefix.length) : -1
      const modified = `<LastModified>${MODIFIED.toISOString()}</LastModified>`
      entries.add(
        slash < 0
          ? `<Contents><Key>${key}</Key><Size>${body.length}</Size>${modified}</Contents>`
          : `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`,
      )
    }
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${[...entries].join('')}</ListBucketResult>`
  }
}
