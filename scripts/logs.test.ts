import { deepEqual, match } from 'node:assert/strict'
import { test } from 'node:test'
import { logCalls } from './logs/calls.ts'
import { joinEvents } from './logs/events.ts'
import { logsPage } from './logs/page.ts'

const PATH = 'packages/store/src/a.ts'

function joined(
  lines: readonly string[],
  advice: Record<string, string>,
): ReturnType<typeof joinEvents> {
  return joinEvents(logCalls(new Map([[PATH, lines.join('\n')]])), Object.entries(advice))
}

test('the page has an entry for each warning and error, however its call is written', () => {
  const { events, problems } = joined(
    [
      "const TEXT = 'The disk is slow'",
      "const fields = { event: 'disk_slow', ms }",
      'this.deps.log.warn({ ...fields, path }, TEXT)',
      "log[isFull ? 'error' : 'info']({ event: isFull ? 'disk_full' : 'disk_free' }, isFull ? 'The disk is full' : 'The disk has space')",
      "limited.warn('peer_refused', { peer }, 'A peer is refused for ' + reason)",
    ],
    { disk_slow: 'Wait.', disk_full: 'Free space.', peer_refused: 'Allow a | b.' },
  )
  deepEqual(problems, [])
  const page = logsPage('# Logs', events)
  match(page, /## Store\n\n### disk_full/)
  deepEqual(page.match(/^### .*\n(?:\n- .*)+/gm), [
    '### disk_full\n\n- Message: The disk is full\n- Level: error\n- Action: Free space.',
    '### disk_slow\n\n- Message: The disk is slow\n- Level: warn\n- Action: Wait.',
    '### peer_refused\n\n- Message: A peer is refused for …\n- Level: warn\n- Action: Allow a | b.',
  ])
})

test('the check names each call and each advice that breaks a rule', () => {
  const { problems } = joined(
    [
      "log.info({ event: 'file-started' }, 'A file is started')",
      "log.info({ event: eventOf(x) }, 'Something has happened')",
      "log.debug({ event: 'quiet' })",
      "log.info({ event: 'told', level: 3 }, error.message)",
      "log.error({ event: 'lost' }, 'A message is lost')",
    ],
    { gone: 'Nothing.' },
  )
  deepEqual(problems, [
    `${PATH}:1: file-started is not snake_case`,
    `${PATH}:2: the event is not a string literal`,
    `${PATH}:3: the call has no sentence with fixed words`,
    `${PATH}:4: the field level belongs to the logger`,
    `${PATH}:4: the call has no sentence with fixed words`,
    `${PATH}:5: lost has no advice in scripts/logs/advice`,
    'gone: there is advice, but no such warning or error',
  ])
})
