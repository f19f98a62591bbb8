// The users and rules in the fixture `secured`.
import { deepEqual, equal } from 'node:assert/strict'
import { silentLogger } from '@apogee/base'
import { nodeEnv } from '@apogee/env/node'
import { ApogeeRequestCode, RequestCode } from '@apogee/protocol'
import { RemotingClient, type Response, ServerSigner } from '@apogee/remoting'

export const SECURED: Readonly<Record<string, string>> = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: '{"username":"admin","password":"initial password"}',
  innerClientAuthenticationCredentials: '{"accessKey":"server","secretKey":"inner password"}',
}

const FIRST_ADMIN = 'admin:initial password'
export const ADMIN = 'admin:changed password'

/** `as` is `user:password`. */
export async function ask(
  port: number,
  as: string,
  code: number,
  fields: object,
  body?: object,
): Promise<Response> {
  const [accessKey = '', secretKey = ''] = as.split(':')
  const signer = new ServerSigner({ accessKey, secretKey })
  const client = new RemotingClient({}, { env: nodeEnv(), log: silentLogger, signer })
  const request = {
    code,
    fields: new Map(Object.entries(fields)),
    body: Buffer.from(JSON.stringify(body ?? {})),
  }
  try {
    return await client.invoke(`127.0.0.1:${port}`, request, 10_000)
  } finally {
    await client.close()
  }
}

/** Makes a user with rules in the middle of a rotation, a deleted user, and a new password for the administrator. */
export async function changeUsers(port: number): Promise<void> {
  const entries = [
    { resource: 'Topic:order*', actions: ['Pub'], sourceIps: ['127.0.0.0/8'], decision: 'Allow' },
    { resource: 'Topic:orders-eu', actions: ['All'], decision: 'Deny' },
  ]
  for (const [code, fields, body] of [
    [RequestCode.AUTH_CREATE_USER, { username: 'shop' }, { password: 'old' }],
    [RequestCode.AUTH_UPDATE_USER, { username: 'shop' }, { password: 'new', rotation: 'begin' }],
    [RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, { policies: [{ entries }] }],
    [RequestCode.AUTH_CREATE_USER, { username: 'gone' }, { password: 'gone' }],
    [RequestCode.AUTH_DELETE_USER, { username: 'gone' }, {}],
    [RequestCode.AUTH_UPDATE_USER, { username: 'admin' }, { password: 'changed password' }],
  ] as const) {
    equal((await ask(port, FIRST_ADMIN, code, fields, body)).code, 0)
  }
}

/** Checks that a broker has the changes of `changeUsers`, and their audit log. */
export async function assertUsers(port: number): Promise<void> {
  const verdict = async (as: string, resource = 'Topic:orders'): Promise<string | number> => {
    const { body, code } = await ask(port, as, ApogeeRequestCode.EXPLAIN_ACCESS, {
      resource,
      actions: 'Pub',
    })
    return code === 0 ? (JSON.parse(body.toString()) as { reason: string }).reason : code
  }
  const users = ['shop:old', 'shop:new', 'gone:gone', FIRST_ADMIN, ADMIN]
  const verdicts = await Promise.all(users.map((as) => verdict(as)))
  deepEqual(verdicts, ['allowed', 'allowed', 16, 16, 'super_user'])
  equal(await verdict('shop:new', 'Topic:orders-eu'), 'denied')
  const { body } = await ask(port, ADMIN, ApogeeRequestCode.GET_AUDIT_LOG, { user: 'admin' })
  equal((JSON.parse(body.toString()) as { entries: unknown[] }).entries.length, 6)
}
