/** State that the files of one simulated disk share: the space taken, and the order of writes. */
export class Device {
  capacity: number
  used = 0
  /** Bytes that other programs have taken on the device. They are in addition to `capacity`. */
  foreign = 0
  /** How often the machine has started. A power cut adds one. */
  boots = 1
  private writes = 0

  constructor(capacity: number) {
    this.capacity = capacity
  }

  hasSpace(bytes: number): boolean {
    return this.used + bytes <= this.capacity
  }

  take(bytes: number): void {
    this.used += bytes
  }

  giveBack(bytes: number): void {
    this.used -= bytes
  }

  nextWrite(): number {
    return ++this.writes
  }

  get lastWrite(): number {
    return this.writes
  }

  /** Returns a device with the same capacity and counters, and no space taken. */
  emptyCopy(): Device {
    const copy = new Device(this.capacity)
    copy.foreign = this.foreign
    copy.writes = this.writes
    copy.boots = this.boots
    return copy
  }
}
