// Formats the tables of topic and group attributes as Markdown.
import { type Attribute, GROUP_ATTRIBUTES, TOPIC_ATTRIBUTES } from '@apogee/protocol'
import { entry, GENERATED } from './entry.ts'

const INTRO = `# Topic and group attributes

${GENERATED}

Set an attribute with \`--attributes +name=value\` and remove it with \`--attributes=-name\`, in
[\`topic create\`](commands.md#apogee-topic-create) or [\`group create\`](commands.md#apogee-group-create). Queue counts, permissions and retry
policies are options of those commands. The guide explains [rate limits and TTL](../guide/rate-limits-and-ttl.md),
[deduplication](../guide/deduplication.md) and [lite topics](../guide/grpc-sdks.md#lite-topics).
`

export function attributesPage(): string {
  return [
    INTRO,
    '## Topics\n',
    ...[...TOPIC_ATTRIBUTES].map(attributeEntry),
    '## Groups\n',
    ...[...GROUP_ATTRIBUTES].map(attributeEntry),
  ].join('\n')
}

function attributeEntry([name, { changeable, help, values }]: [string, Attribute]): string {
  const when = changeable ? 'at any time' : 'only at creation'
  return entry(`### ${name}`, help, [`Values: ${values}`, `Can be set: ${when}`])
}
