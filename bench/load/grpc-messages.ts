// The few messages of apache.rocketmq.v2 that a load needs, written and read by hand.

/** Encodes a field with a length: text, bytes or a message, given as its encoded fields. */
function bytesField(number: number, value: string | Buffer | readonly Buffer[]): Buffer {
  const bytes =
    typeof value === 'string'
      ? Buffer.from(value)
      : Buffer.isBuffer(value)
        ? value
        : Buffer.concat(value)
  return Buffer.concat([varint((number << 3) | 2), varint(bytes.length), bytes])
}

function numberField(number: number, value: number): Buffer {
  return Buffer.concat([varint(number << 3), varint(value)])
}

function varint(value: number): Buffer {
  const bytes: number[] = []
  let left = value
  while (left >= 0x80) {
    bytes.push((left % 0x80) | 0x80)
    left = Math.floor(left / 0x80)
  }
  bytes.push(left)
  return Buffer.from(bytes)
}

/** Calls `visit` for each field of a message. `value` is a number, or the bytes of a field with a length. */
export function eachField(
  message: Buffer,
  visit: (number: number, value: number, bytes: Buffer) => void,
): void {
  let at = 0
  const read = (): number => {
    let value = 0
    for (let scale = 1; ; scale *= 0x80) {
      const byte = message[at++]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }
  while (at < message.length) {
    const tag = read()
    const value = read()
    const isBytes = (tag & 7) === 2
    visit(tag >> 3, value, isBytes ? message.subarray(at, at + value) : NOTHING)
    if (isBytes) at += value
  }
}

const NOTHING = Buffer.alloc(0)

/** Returns the code of a Status. */
export function statusCode(status: Buffer): number {
  let code = 0
  eachField(status, (number, value) => {
    if (number === 1) code = value
  })
  return code
}

/** A Resource: the name of a topic or a group. */
function resource(name: string): Buffer {
  return bytesField(2, name)
}

/** Returns a SendMessageRequest with one normal message. The id in it is replaced with `patchId`. */
export function sendRequest(topic: string, body: Buffer): { request: Buffer; idAt: number } {
  const nowSeconds = Math.floor(Date.now() / 1000)
  const system = [
    bytesField(1, 'TagA'),
    bytesField(3, ID),
    numberField(5, 1),
    numberField(6, 1),
    bytesField(7, numberField(1, nowSeconds)),
    bytesField(8, 'bench-host'),
  ]
  const message = [bytesField(1, resource(topic)), bytesField(3, system), bytesField(4, body)]
  const request = bytesField(1, message)
  return { request, idAt: request.indexOf(ID) }
}

const ID = '01ABCDEF0123456789ABCDEF0123456789'
const DIGITS = 12

/** Writes a number into the id of a message, so that each message has its own. */
export function patchId(request: Buffer, idAt: number, id: number): void {
  const end = idAt + ID.length
  request.write(id.toString(16).toUpperCase().padStart(DIGITS, '0'), end - DIGITS, 'latin1')
}
