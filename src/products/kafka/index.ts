/** `millrace/kafka`: serves a store to Kafka clients, as `millrace serve --kafka` does. */
export { type KafkaBroker, serveKafka } from './listener.ts';
export type { KafkaListenerOptions, KafkaOptions } from './options.ts';
