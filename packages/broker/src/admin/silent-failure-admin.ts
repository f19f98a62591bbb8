import {
  ApogeeRequestCode,
  encodeBody,
  retryTopicOf,
  SilentFailureSummaries,
  SilentFailuresHeader,
} from '@apogee/protocol'
import { Action, type Handler, handler, needs, success } from '@apogee/remoting'
import type { SilentFailures } from '../stats/silent-failures.ts'

/** GET_SILENT_FAILURES. The topic and the details of a failure require permission to view that topic. */
export function silentFailuresHandler(silentFailures: SilentFailures): Handler {
  return handler({
    code: ApogeeRequestCode.GET_SILENT_FAILURES,
    lane: 'admin',
    access: [needs.group(Action.Get, 'group')],
    header: SilentFailuresHeader,
    handle: ({ caller, header: { group } }) => {
      const mayView = (topic: string): boolean => {
        // The remark of a request without a topic, such as a heartbeat, can name any resource.
        if (topic === '') return caller.user === null || caller.isSuper
        return topic === retryTopicOf(group) || caller.may('Topic', topic, Action.Get)
      }
      const failures = silentFailures
        .ofGroup(group)
        .map((one) => (mayView(one.topic) ? one : { ...one, topic: '', detail: '' }))
      return success(encodeBody(SilentFailureSummaries, failures))
    },
  })
}
