import { isAddressServerUrl, isMalformed } from '@apogee/base'
import { parseDelayLevels } from '@apogee/protocol'
import { parseAddress } from '../host-address.ts'
import type { TextForm } from './config-key.ts'

interface FormRule {
  accepts(text: string): boolean
  /** Says what the value must be; follows the words "must be ". */
  readonly expected: string
  /** The form in a few words. */
  readonly kind: string
}

const HOST = /^[^\s:;,/#"'[\]]+$/
const IPV6 = /^(?=.*:.*:)[0-9a-f:.]+(?:%\w+)?$/i
const NETWORK = /^[0-9a-f:.]+(?:\/\d{1,3})?$/i
/** Characters that no name contains. Control characters and U+FFFD mean that the file was read in the wrong encoding. */
const NO_NAME = /["'“”\p{Cc}\ufffd]/u
const NAME_LENGTH_MAX = 255
const TOPIC_LENGTH_MAX = 127

/** The rules by form, each with an example. They refuse text that cannot work, but do not check whether a host exists. */
const FORMS: Readonly<Record<TextForm, FormRule>> = {
  name: {
    kind: 'a name',
    accepts: (text) => text.length <= NAME_LENGTH_MAX && !NO_NAME.test(text),
    expected: `a name of at most ${NAME_LENGTH_MAX} characters without quotes, such as broker-a`,
  },
  topic: {
    kind: 'a topic name',
    accepts: (text) => text.length <= TOPIC_LENGTH_MAX && /^[%|\w-]+$/.test(text),
    expected: `a topic name of at most ${TOPIC_LENGTH_MAX} letters, digits, _, -, % and |`,
  },
  host: {
    kind: 'a host name or address',
    accepts: isHost,
    expected: 'a host name or an address without a port, such as 10.0.0.7',
  },
  hosts: {
    kind: 'host,host',
    accepts: (text) => listOf(text, /[;,\s]/).every((one) => isHost(one) && !one.includes('*')),
    expected: 'host names or addresses without ports or wildcards, such as mq.example,10.0.0.7',
  },
  address: {
    kind: 'host:port',
    accepts: isAddress,
    expected: 'host:port, such as 10.0.0.7:10912',
  },
  endpoint: {
    kind: 'host or host:port',
    accepts: (text) => isHost(text) || (isAddress(text) && parseAddress(text)!.port > 0),
    expected: 'a host with an optional port from 1 to 65535, such as mq.example or mq.example:8080',
  },
  addresses: {
    kind: 'host:port;host:port, or a URL',
    accepts: (text) => isAddressServerUrl(text) || listOf(text, /[;,]/).every(isAddress),
    expected:
      'host:port entries separated by semicolons, such as 10.0.0.7:9876;10.0.0.8:9876, or one URL with a path and without credentials, such as http://10.0.0.9:8080/rocketmq/nsaddr',
  },
  networks: {
    kind: 'addresses, networks and names',
    accepts: (text) => listOf(text, /[;,]/).every((one) => NETWORK.test(one) || HOST.test(one)),
    expected:
      'addresses, networks and host names separated by commas, such as 127.0.0.0/8,10.0.0.7,broker-1',
  },
  path: {
    kind: 'a path',
    accepts: isPath,
    expected: 'a path, such as /var/lib/apogee; ~ and variables are not expanded in this file',
  },
  folder: {
    kind: 'a path',
    accepts: (text) => isPath(text) && !text.includes(','),
    expected:
      'a single directory, such as /var/lib/apogee/commitlog; ~ and variables are not expanded, and multiple commit log directories are not supported',
  },
  hours: {
    kind: 'hours from 00 to 23',
    accepts: (text) => {
      const hours = listOf(text, ';')
      return hours.length > 0 && hours.every((hour) => /^(?:[01]?\d|2[0-3])$/.test(hour))
    },
    expected: 'hours from 00 to 23 separated by semicolons, such as 04 or 04;16',
  },
  delays: {
    kind: 'numbers with s, m, h or d',
    accepts: (text) => !isMalformed(parseDelayLevels(text)),
    expected: 'numbers followed by s, m, h or d, separated by spaces, such as 1s 30s 5m 2h',
  },
}

/** Returns what is wrong with a text that must have this form, in words for people; null when nothing is. */
export function formProblem(form: TextForm, text: string): string | null {
  const rule = FORMS[form]
  return rule.accepts(text) ? null : `must be ${rule.expected}`
}

/** Describes a form in a few words. */
export function formKind(form: TextForm): string {
  return FORMS[form].kind
}

function listOf(text: string, separator: RegExp | string): string[] {
  return text
    .split(separator)
    .map((part) => part.trim())
    .filter((part) => part !== '')
}

function isHost(text: string): boolean {
  return HOST.test(text) || IPV6.test(text)
}

function isAddress(text: string): boolean {
  const address = parseAddress(text)
  return address !== null && isHost(address.host)
}

function isPath(text: string): boolean {
  return !/^["'~]|^\$[\w{]|\0/.test(text)
}
