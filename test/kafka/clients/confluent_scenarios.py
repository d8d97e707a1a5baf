"""Usage: SCENARIO ADDRESS. Runs a scenario with confluent-kafka and prints what it saw as JSON."""
import json
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

SCENARIO, ADDRESS = sys.argv[1:]
BROKER = {'bootstrap.servers': ADDRESS}
TIMEOUT = 120


class Member:
    """A member of the group `workers` that reads the topic `jobs`."""

    def __init__(self, settings):
        self.owned, self.revoked, self.records, self.errors = set(), [], [], []
        self.consumer = Consumer({
            **BROKER, 'group.id': 'workers', 'auto.offset.reset': 'earliest', 'enable.auto.commit': False,
            'heartbeat.interval.ms': 100, 'session.timeout.ms': 300_000, 'fetch.wait.max.ms': 20, **settings,
        })
        self.consumer.subscribe(['jobs'], on_assign=self.assign, on_revoke=self.revoke)

    def assign(self, _, partitions):
        self.owned |= {each.partition for each in partitions}

    def revoke(self, _, partitions):
        self.revoked += [each.partition for each in partitions]
        self.owned -= {each.partition for each in partitions}

    def poll(self):
        record = self.consumer.poll(0.02)
        if record is not None and record.error():
            self.errors.append(record.error().str())
        elif record is not None:
            self.records.append(record)


def poll_until(done, *members):
    while not done():
        for member in members:
            member.poll()


def produce(settings):
    """Sends a record to each of the four partitions. Returns their offsets or errors."""
    producer, results = Producer({**BROKER, **settings}), []
    for partition in range(4):
        producer.produce(
            'jobs', f'job {partition}', 'key', partition, timestamp=1234, headers=[('trace', b'7')],
            on_delivery=lambda error, record: results.append(error.name() if error else record.offset()))
    producer.flush(TIMEOUT)
    return results


def wait(futures):
    (future,) = futures.values()
    try:
        return future.result()
    except KafkaException as error:
        return error.args[0].name()


def round_trip():
    offsets = produce({'enable.idempotence': True})
    member = Member({})
    poll_until(lambda: len(member.records) == 4, member)
    member.consumer.commit(asynchronous=False)
    committed = member.consumer.committed([TopicPartition('jobs', index) for index in range(4)], TIMEOUT)
    (group,) = AdminClient(BROKER).list_groups(timeout=TIMEOUT)
    member.consumer.close()
    records = sorted([each.value(), each.key(), each.timestamp()[1], each.headers()] for each in member.records)
    return {
        'offsets': offsets, 'records': records, 'committed': [each.offset for each in committed],
        'group': [group.id, group.state, len(group.members)],
    }


def cooperative():
    produce({})
    settings = {'partition.assignment.strategy': 'cooperative-sticky'}
    first = Member(settings)
    poll_until(lambda: len(first.owned) == 4, first)
    second = Member(settings)
    poll_until(lambda: len(second.owned) == 2, first, second)
    shared = sorted([*first.owned, *second.owned])
    second.consumer.close()
    poll_until(lambda: len(first.owned) == 4, first)
    revoked = len(first.revoked)
    first.consumer.close()
    return {'shared': shared, 'revoked': revoked}


def static():
    produce({})
    stays = Member({'group.instance.id': 'a'})
    poll_until(lambda: stays.owned, stays)
    leaves = Member({'group.instance.id': 'b'})
    poll_until(lambda: len(stays.owned) == len(leaves.owned) == 2, stays, leaves)
    before = sorted(leaves.owned)
    stays.revoked.clear()
    leaves.consumer.close()
    returns = Member({'group.instance.id': 'b'})
    poll_until(lambda: returns.owned, stays, returns)
    after = sorted(returns.owned)
    twin = Member({'group.instance.id': 'b'})
    poll_until(lambda: twin.owned and returns.errors, stays, returns, twin)
    seen = {'kept': before == after, 'revoked': len(stays.revoked), 'fenced': 'fenced' in returns.errors[0]}
    for member in (stays, returns, twin):
        member.consumer.close()
    return seen


def administration():
    admin = AdminClient(BROKER)

    def topics():
        return {name: len(topic.partitions) for name, topic in admin.list_topics(timeout=TIMEOUT).topics.items()}

    def retention():
        return wait(admin.describe_configs([ConfigResource('topic', 'orders')]))['retention.ms'].value

    return {
        'create': [wait(admin.create_topics([NewTopic('orders', 2, 1, config={'retention.ms': 60_000})])), retention()],
        'again': wait(admin.create_topics([NewTopic('orders', 2, 1)])),
        'unknownConfig': wait(admin.create_topics([NewTopic('other', 1, 1, config={'no.such': 1})])),
        'grow': [wait(admin.create_partitions([NewPartitions('orders', 3)])), topics()],
        'shrink': wait(admin.create_partitions([NewPartitions('orders', 1)])),
        'alter': [wait(admin.alter_configs([ConfigResource('topic', 'orders', {'retention.ms': '5000'})])), retention()],
        'delete': [wait(admin.delete_topics(['orders'])), topics()],
    }


def transaction():
    try:
        Producer({**BROKER, 'transactional.id': 'transfer'}).init_transactions(TIMEOUT)
    except KafkaException as error:
        return {'error': error.args[0].name(), 'fatal': error.args[0].fatal()}


def old_formats():
    return [produce({'api.version.request': False, 'broker.version.fallback': version}) for version in ('0.8.2', '0.9.0')]


print(json.dumps(globals()[SCENARIO](), default=bytes.decode))
