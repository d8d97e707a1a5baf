"""Usage: produce|consume ADDRESS. The clients of the kill test. Each prints its events as lines of JSON."""
import json
import select
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

ROLE, ADDRESS = sys.argv[1:]
BROKER = {
    'bootstrap.servers': ADDRESS, 'reconnect.backoff.ms': 20, 'reconnect.backoff.max.ms': 100, 'log_level': 2,
}
PARTITIONS = 3


def say(event, partition, offset, value=None):
    sys.stdout.write(json.dumps({'event': event, 'partition': partition, 'offset': offset, 'value': value}) + '\n')


def input_is_open():
    return not select.select([sys.stdin], [], [], 0)[0]


def produce():
    """Sends 0, 1, 2 and so on to every partition, with several batches in flight."""
    def delivered(error, record):
        if error:
            raise KafkaException(error)
        say('acknowledged', record.partition(), record.offset(), int(record.value()))

    producer = Producer({**BROKER, 'enable.idempotence': True, 'linger.ms': 0, 'batch.num.messages': 5})
    value = 0
    while input_is_open():
        while len(producer) < 100:
            for partition in range(PARTITIONS):
                producer.produce('numbers', str(value).ljust(200), partition=partition, on_delivery=delivered)
            value += 1
        producer.poll(0.05)
    producer.flush()


def consume():
    consumer = Consumer({
        **BROKER, 'group.id': 'counters', 'auto.offset.reset': 'earliest', 'enable.auto.commit': False,
        'heartbeat.interval.ms': 100, 'fetch.wait.max.ms': 20, 'fetch.error.backoff.ms': 20,
    })
    uncommitted = {}
    consumer.subscribe(['numbers'], on_revoke=lambda *_: uncommitted.clear())
    while input_is_open():
        for _ in range(500):
            record = consumer.poll(0 if uncommitted else 0.05)
            if record is None or record.error():
                break
            say('read', record.partition(), record.offset(), int(record.value()))
            uncommitted[record.partition()] = record.offset() + 1
        if not uncommitted:
            continue
        offsets = [TopicPartition('numbers', *each) for each in uncommitted.items()]
        try:
            results = consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException:
            continue  # The listener is down, or has forgotten this member.
        for result in results:
            if not result.error:
                say('committed', result.partition, uncommitted.pop(result.partition))
    consumer.close()


globals()[ROLE]()
