// Uses a console without a browser, for the suites that prove that an installation has it.
import { equal, match, ok } from 'node:assert/strict'
import type { Keys } from './raw-client.ts'

/** Makes a call of the console's API at an origin such as http://127.0.0.1:8082. */
export function callConsole(
  origin: string,
  name: string,
  input: object = {},
  keys?: Keys,
): Promise<Response> {
  const login = keys && { authorization: `Basic ${btoa(`${keys.accessKey}:${keys.secretKey}`)}` }
  const headers = { 'content-type': 'application/json', ...login }
  return fetch(`${origin}/api/${name}`, { method: 'POST', headers, body: JSON.stringify(input) })
}

/** Loads the page with all files that it names, and returns the topics that the console lists. */
export async function openConsole(origin: string, keys?: Keys): Promise<string[]> {
  const page = await (await fetch(`${origin}/console/`)).text()
  match(page, /<script type="module" src="app.js">/)
  for (const [, name = ''] of page.matchAll(/(?:href|src)="([^"]+)"/g)) {
    const file = await fetch(`${origin}/console/${name}`)
    equal(file.status, 200, name)
    ok((await file.text()).length > 100, name)
  }
  const answer = await callConsole(origin, 'topics.list', {}, keys)
  const text = await answer.text()
  equal(answer.status, 200, text)
  return (JSON.parse(text) as { results: { topic: string }[] }).results.map(({ topic }) => topic)
}
