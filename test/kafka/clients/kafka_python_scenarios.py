"""Usage: SCENARIO ADDRESS. Runs a scenario with kafka-python and prints what it saw as JSON."""
import json
import sys

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.errors import KafkaError
from kafka.structs import OffsetAndMetadata

SCENARIO, ADDRESS = sys.argv[1:]
BROKER = {'bootstrap_servers': ADDRESS, 'api_version_auto_timeout_ms': 120_000}
FIRST = TopicPartition('jobs', 0)


def join():
    return KafkaConsumer(
        'jobs', group_id='workers', auto_offset_reset='earliest', enable_auto_commit=False, fetch_max_wait_ms=20,
        session_timeout_ms=120_000, **BROKER)


def round_trip():
    producer = KafkaProducer(acks='all', compression_type='gzip', **BROKER)
    offsets = [
        producer.send('jobs', value, b'key', [('trace', b'7')], 0, time).get().offset
        for value, time in ((b'x' * 200, 1000), (None, 2000))
    ]
    records = []
    for _ in offsets:
        consumer = join()
        record = next(consumer)
        records.append([record.value, record.key, record.timestamp, record.headers])
        consumer.commit({FIRST: OffsetAndMetadata(record.offset + 1, 'note')})
        by_time = consumer.offsets_for_times({FIRST: 1500})[FIRST]
        consumer.close()
    return {'offsets': offsets, 'records': records, 'byTime': by_time}


def administration():
    admin = KafkaAdminClient(**BROKER)
    admin.create_topics([NewTopic('jobs', 1, 1)])
    admin.create_partitions({'jobs': NewPartitions(2)})
    admin.alter_configs([ConfigResource('topic', 'jobs', {'cleanup.policy': 'compact'})])
    (configs,) = admin.describe_configs([ConfigResource('topic', 'jobs', {'cleanup.policy': None})])
    consumer = join()
    while not consumer.assignment():
        consumer.poll(20)
    consumer.commit({FIRST: OffsetAndMetadata(0, 'note')})
    (group,) = admin.describe_consumer_groups(['workers'])
    seen = {
        'configs': [entry[:2] for entry in configs.resources[0][4]],
        'groups': admin.list_consumer_groups(),
        'group': [group.state, [member.member_assignment.assignment for member in group.members]],
        'committed': list(admin.list_consumer_group_offsets('workers').items()),
        'deleteBusy': admin.delete_consumer_groups(['workers'])[0][1].__name__,
    }
    consumer.close()
    seen['deleteEmpty'] = admin.delete_consumer_groups(['workers'])[0][1].__name__
    admin.delete_topics(['jobs'])
    return {**seen, 'left': admin.list_topics() + admin.list_consumer_groups()}


def old_formats():
    errors = []
    for version in ((0, 9), (0, 10)):
        try:
            KafkaProducer(api_version=version, **BROKER).send('jobs', b'old').get()
        except KafkaError as error:
            errors.append([type(error).__name__, error.retriable])
    return errors


print(json.dumps(globals()[SCENARIO](), default=bytes.decode))
