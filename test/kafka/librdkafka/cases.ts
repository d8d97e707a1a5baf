/**
 * The tests of librdkafka that are run. Each connects only to the listener or to librdkafka's own mock. Others name
 * addresses of their own, need several brokers or Java, or call Kafka's scripts: read a test before you add it.
 */
export interface Case {
  readonly section: string;
  /** The number of the test's file. */
  readonly test: string;
  /** The function that is run. Default: all of the file. */
  readonly subtest: string | undefined;
  /** Selects the subtests whose `function:line: parameters` contains it. */
  readonly filter: string | undefined;
  readonly name: string;
}

export interface KnownFailure {
  /** Must match the test's first failure, so that another fault cannot hide behind this one. */
  readonly symptom: RegExp;
  readonly reason: string;
}

/** `names` lists `test` or `test/subtest`, without the `prefix` that they share. */
function section(title: string, prefix: string, names: string): Case[] {
  return names.split(/\s+/).map((rest) => {
    const name = prefix + rest;
    const [test = '', subtest] = name.split('/');
    // The colon keeps longer names out.
    return { section: title, test, subtest, filter: subtest && `${subtest}:`, name };
  });
}

/** The slowest come first. */
export const CASES: readonly Case[] = [
  // Its six variations take a minute each, so they run side by side.
  ...section('cooperative rebalancing', '0113/', 'u_multiple_subscription_changes').flatMap((whole) =>
    [0, 1, 2, 3, 4, 5].map((index) => ({
      ...whole,
      name: `${whole.name}-${index}`,
      filter: `use_rebalance_cb: ${index % 2}, subscription_variation: ${index >> 1}`,
    })),
  ),
  ...section(
    'cooperative rebalancing',
    '0113/',
    `v_commit_during_rebalance t_max_poll_interval_exceeded a_assign_tests
    b_subscribe_with_cb_test c_subscribe_no_cb_test d_change_subscription_add_topic e_change_subscription_remove_topic
    f_assign_call_cooperative g_incremental_assign_call_eager h_delete_topic i_delete_topic_2
    j_delete_topic_no_rb_callback k_add_partition l_unsubscribe m_unsubscribe_2 n_wildcard s_subscribe_when_rebalancing
    x_incremental_rebalances`,
  ),
  ...section('static membership', '0102/do_test_', 'static_group_rebalance fenced_member_classic'),
  ...section(
    'administration',
    '0081/do_test_',
    `ListConsumerGroups DescribeConsumerGroups DeleteGroups DeleteConsumerGroupOffsets AlterConsumerGroupOffsets
    ListConsumerGroupOffsets CreateTopics DeleteTopics CreatePartitions AlterConfigs IncrementalAlterConfigs
    DescribeConfigs DescribeConfigs_groups DeleteRecords DescribeTopics DescribeCluster ListOffsets unclean_destroy`,
  ),
  // The other subtest of 0019 connects to a fixed port.
  ...section('administration', '', '0019/do_test_list_groups 0044 0069 0112'),
  ...section(
    'producers and consumers',
    '',
    `0001 0002 0005 0007 0008 0012 0013 0014 0015 0017 0020 0021 0022 0026 0029 0030 0033 0036 0040 0041 0042 0048
    0050 0051 0054 0056 0057 0059 0063 0065 0067 0070 0073 0083 0085 0090 0099 0114 0118 0122 0130 0132 0140`,
  ),
  ...section('limits, resets and timeouts', '', '0089 0091 0093 0003 0011 0018 0031 0034 0082'),
  ...section(
    'consuming in batches',
    '0137/do_test_consume_batch_',
    `with_seek store_offset with_pause_and_resume_different_batch with_pause_and_resume_same_batch control_msgs
    eof_position`,
  ),
];

export const KNOWN_FAILURES: Readonly<Record<string, KnownFailure>> = {
  '0003': {
    symptom: /error for message #\d+: Broker: (Message size too large|Broker failed to validate record)/,
    reason: 'it sends a key of 99,000 bytes, and the limit for a key is 64 KiB',
  },
  '0137/do_test_consume_batch_control_msgs': {
    symptom: /init_transactions.*Transactional Id authorization failed/,
    reason: 'it needs transactions',
  },
};
