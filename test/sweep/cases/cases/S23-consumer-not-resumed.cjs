// https://github.com/apache/james-project/pull/516: a broken connection to RabbitMQ is replaced, and publishing works
// again, but nobody starts the consumer again.
exports.server = 'rabbitmq';
exports.hasItems = true;
exports.app = async ({ bug, journal, queue }) => {
  const delivered = journal('/data/delivered');
  const publish = await queue('mails', async (id) => delivered.save(id, true), { resumesConsumer: !bug });
  return { use: publish, list: () => [...delivered.keys()] };
};
