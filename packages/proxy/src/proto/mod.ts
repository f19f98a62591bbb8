// The messages of the gRPC clients of RocketMQ 5, as in definition.proto and service.proto of apache.rocketmq.v2. Methods
// that the proxy does not serve are left out.
//
// | in the .proto                   | here                                                               |
// |---------------------------------|--------------------------------------------------------------------|
// | enum                            | a number; the object with the name of the enum has the known ones  |
// | int64                           | a number, rounded beyond 2^53                                      |
// | bytes                           | a Buffer on the memory of the request, which is never copied       |
// | map                             | a Map, because a key may be called `__proto__`                     |
// | Timestamp, Duration             | a number of milliseconds                                           |
// | `optional`, oneof, sub-messages | an optional field, which is undefined when it is missing           |
// | everything else                 | a required field: 0, '', false or an empty list when it is missing |
//
// For a message X of a method, `decodeX(bytes)` returns an X, or a Malformed that says what is wrong. `encodeX(value)`
// returns the bytes in pieces, of which the body of a message is one: GrpcCall.send takes them as they are.
export * from './codec.ts'
export type * from './definition.ts'
export * from './enums.ts'
export type * from './service.ts'
