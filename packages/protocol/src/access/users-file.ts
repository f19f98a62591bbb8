import { type BodyCodec, bool, list, name, record, text } from '../body/codec.ts'

interface FileRule {
  policy: 'Custom' | 'Default'
  resource: string
  actions: string[]
  sourceIps: string[]
  decision: 'Allow' | 'Deny'
}

interface FileUser {
  name: string
  password: string
  isSuper: boolean
  isEnabled: boolean
  rules: FileRule[]
}

/** The file in which `apogee access import` carries users and rules from one cluster to another. */
export const UsersFile: BodyCodec<{ users: FileUser[] }> = record({
  users: list(
    record<FileUser>({
      name: text(),
      password: text(),
      isSuper: bool(),
      isEnabled: bool(true),
      rules: list(
        record<FileRule>({
          policy: name(['Custom', 'Default'], 'Custom'),
          resource: text(),
          actions: list(text()),
          sourceIps: list(text()),
          decision: name(['Allow', 'Deny'], 'Deny'),
        }),
      ),
    }),
  ),
})
