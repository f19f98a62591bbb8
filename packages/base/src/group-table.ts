import { MultiMap } from './multi-map.ts'

/** Values by topic and consumer group. A lookup allocates nothing. */
export class GroupTable<T> {
  size = 0
  private readonly byTopic = new Map<string, Map<string, T>>()
  private readonly topicsByGroup = new MultiMap<string>()

  get topics(): ReadonlyMap<string, ReadonlyMap<string, T>> {
    return this.byTopic
  }

  get(topic: string, group: string): T | undefined {
    return this.byTopic.get(topic)?.get(group)
  }

  topicsOf(group: string): string[] {
    return this.topicsByGroup.get(group)
  }

  set(topic: string, group: string, value: T): T {
    const groups = this.byTopic.get(topic) ?? new Map<string, T>()
    if (!groups.has(group)) {
      this.size++
      this.topicsByGroup.add(group, topic)
    }
    this.byTopic.set(topic, groups.set(group, value))
    return value
  }

  /** Null matches every topic or every group. */
  delete(topic: string | null, group: string | null): void {
    if (topic !== null) {
      const groups = group === null ? this.byTopic.get(topic)?.keys() : [group]
      for (const name of groups ?? []) this.deleteOne(topic, name)
    } else if (group !== null) {
      for (const name of this.topicsOf(group)) this.deleteOne(name, group)
    } else {
      this.byTopic.clear()
      this.topicsByGroup.clear()
      this.size = 0
    }
  }

  private deleteOne(topic: string, group: string): void {
    const groups = this.byTopic.get(topic)
    if (groups?.delete(group) !== true) return
    this.size--
    this.topicsByGroup.delete(group, topic)
    if (groups.size === 0) this.byTopic.delete(topic)
  }
}
