// For the tests in e2e/. These names are not part of the public API.
export { startConsumer } from '../consumer/start-consumer.ts'
export { sentenceOf } from '../observe/log-sentences.ts'
export type { Producer } from '../producer/producer.ts'
export { startProducer } from '../producer/start-producer.ts'
export { ConsumerWorld } from './consumer-world.ts'
