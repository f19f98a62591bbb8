// A descriptor set with the type `shop.Order`, and an encoder for it that is independent of the console's decoder.
import { createFileRegistry, fromJson, type JsonObject, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'

const REPEATED = { label: 'LABEL_REPEATED' }
const SCALARS =
  'bool bytes double float int32 uint32 sint32 int64 sint64 fixed32 sfixed32 fixed64 sfixed64'

function fields(
  ...all: (readonly [name: string, type: string, more?: JsonObject])[]
): JsonObject[] {
  return all.map(([name, type, more], at) => {
    return { name, jsonName: name, number: at + 1, type: `TYPE_${type.toUpperCase()}`, ...more }
  })
}

const order = {
  name: 'Order',
  field: fields(
    ['id', 'uint64'],
    ['note', 'string'],
    ['parent', 'message', { typeName: '.shop.Order' }],
    ['state', 'enum', { typeName: '.shop.State' }],
    ['sizes', 'sint32', REPEATED],
    ['stock', 'message', { ...REPEATED, typeName: '.shop.Order.StockEntry' }],
    ['card', 'string', { oneofIndex: 0 }],
    ['cash', 'bool', { oneofIndex: 0 }],
    ...SCALARS.split(' ').map((type) => [type, type] as const),
  ),
  oneofDecl: [{ name: 'payment' }],
  nestedType: [
    {
      name: 'StockEntry',
      options: { mapEntry: true },
      field: fields(['key', 'string'], ['value', 'int32']),
    },
  ],
}
const state = { name: 'State', value: ['NEW', 'PAID'].map((name, number) => ({ name, number })) }
const set = fromJson(FileDescriptorSetSchema, {
  file: [
    {
      name: 'shop.proto',
      package: 'shop',
      syntax: 'proto3',
      messageType: [order],
      enumType: [state],
    },
  ],
})
const Order = createFileRegistry(set).getMessage('shop.Order')!

export const SHOP_DESCRIPTOR_SET: Buffer = Buffer.from(toBinary(FileDescriptorSetSchema, set))

export function encodeOrder(json: JsonObject): Buffer {
  return Buffer.from(toBinary(Order, fromJson(Order, json)))
}
