import { Admin } from '@apogee/admin'

type Caller = { readonly admin: Admin; readonly user: string | null }

type Lists = {
  topics: Awaited<ReturnType<Admin['topics']['list']>>
  groups: Awaited<ReturnType<Admin['groups']['overview']>>
}

interface Reading {
  readonly list: Promise<unknown>
  readonly scope: ReturnType<Admin['transport']['scoped']>['scope']
}

/**
 * Lets concurrent calls of one user share a reading of all topics or groups. At the limits, each takes seconds and more
 * than 100 MiB, and the overview page alone needs both twice.
 */
export class SharedLists {
  private readonly readings = new Map<string, Reading>()

  topics(caller: Caller): Promise<Lists['topics']> {
    return this.read(caller, 'topics', (admin) => admin.topics.list())
  }

  groups(caller: Caller): Promise<Lists['groups']> {
    return this.read(caller, 'groups', (admin) => admin.groups.overview())
  }

  /** Call this after a change, so that no later call gets a list from before it. */
  invalidate(): void {
    this.readings.clear()
  }

  private async read<Name extends keyof Lists>(
    { admin, user }: Caller,
    name: Name,
    list: (admin: Admin) => Promise<Lists[Name]>,
  ): Promise<Lists[Name]> {
    const key = JSON.stringify([name, user])
    let reading = this.readings.get(key)
    if (reading === undefined) {
      const transport = admin.transport.scoped()
      reading = { list: list(new Admin(transport)), scope: transport.scope }
      this.readings.set(key, reading)
    }
    try {
      return (await reading.list) as Lists[Name]
    } finally {
      if (this.readings.get(key) === reading) this.readings.delete(key)
      admin.transport.scope?.add(...reading.scope.problems)
      admin.transport.scope?.addDown(...reading.scope.downMembers)
    }
  }
}
