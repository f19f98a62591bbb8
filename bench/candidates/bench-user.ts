// Sets up a broker that has access control.
import { RequestCode } from '@apogee/protocol'
import { ADMIN } from '../../e2e/access/conf.ts'
import { codes, type Fields, RawClient } from '../../e2e/harness/raw-client.ts'
import { BENCH_PASSWORD, BENCH_USER } from '../load/frames.ts'

export const BENCH_GROUP = 'bench_group'

/** Creates the topic, BENCH_GROUP, and BENCH_USER as a normal user that may use both. */
export async function createBenchUser(
  address: string,
  topic: string,
  queues: number,
): Promise<void> {
  using cleanup = new DisposableStack()
  const client = cleanup.adopt(await RawClient.connect(address), (one) => one.close())
  client.keys = ADMIN
  const ask = async (code: number, fields: Fields, content: object): Promise<void> => {
    const answer = await client.request(code, fields, Buffer.from(JSON.stringify(content)))
    if (answer.code !== 0) throw new Error(`${address} rejected request ${code}: ${answer.remark}`)
  }
  const user = { username: BENCH_USER, password: BENCH_PASSWORD, userType: 'Normal' }
  const subject = `User:${BENCH_USER}`
  const entries = [
    { resource: `Topic:${topic}`, actions: ['Pub', 'Sub', 'Get'], decision: 'Allow' },
    { resource: `Group:${BENCH_GROUP}`, actions: ['Sub'], decision: 'Allow' },
  ]
  await ask(RequestCode.AUTH_CREATE_USER, { username: BENCH_USER }, user)
  await ask(RequestCode.AUTH_CREATE_ACL, { subject }, { subject, policies: [{ entries }] })
  await ask(codes.createGroup, {}, { groupName: BENCH_GROUP })
  await client.createTopic(topic, queues)
}
