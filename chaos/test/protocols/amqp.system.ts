/** AMQP between RabbitMQ and real clients: `amqplib`, and `py-amqp`, which Celery uses. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { connect } from 'amqplib';
import type { Channel, ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import { hashWords } from '../../backends/proxy/words.ts';
import { condaFile } from '../support/conda.ts';
import { expectToSurviveFuzzing, HOST, useParsingLinks, waitFor } from '../support/parsing-link.ts';
import type { ParsingLink } from '../support/parsing-link.ts';
import { startRabbitmq } from './local-servers.ts';
import type { LocalServer } from './local-servers.ts';

const QUEUE = 'jobs';
const PYTHON_PRELUDE = `
import amqp, sys
connection = amqp.Connection(sys.argv[1], confirm_publish=sys.argv[2] == 'confirms')
connection.connect()
channel = connection.channel()
def publish(body): channel.basic_publish(amqp.Message(body), routing_key='${QUEUE}')
`;

const openLink = useParsingLinks();
const connections: ChannelModel[] = [];
let broker: LocalServer;
let direct: Channel;

beforeAll(async () => {
  broker = await startRabbitmq();
});
beforeEach(async () => {
  direct = await (await connectTo(broker.port)).createChannel();
  await direct.deleteQueue(QUEUE);
  await direct.assertQueue(QUEUE);
});
afterEach(() => Promise.allSettled(connections.splice(0).map((connection) => connection.close())));
afterAll(() => broker.stop());

describe('amqplib', () => {
  it.each([false, true])(
    'passes unchanged and gets stable names, with single bytes: %s',
    async (splitsBytes) => {
      const link = await openLink(broker.port, { splitsBytes });
      const connection = await connectTo(link.port);
      const publisher = await connection.createConfirmChannel();
      const consumer = await connection.createChannel();
      publisher.on('error', () => undefined);
      await publisher.assertExchange('events.20270109', 'topic');
      await publisher.bindQueue(QUEUE, 'events.20270109', '#');

      const properties = { messageId: 'id-1', correlationId: 'id-2', contentType: 'text/plain', priority: 1 };
      const unreadProperties = { headers: { password: 'sesame-3' }, replyTo: 'queue-4', expiration: 60_000 };
      publisher.publish('events.20270109', 'shop.paid', Buffer.from('order-5'), {
        ...properties,
        ...unreadProperties,
      });
      await publisher.waitForConfirms();
      const message = await receive(consumer);
      consumer.ack(message);
      await consumer.cancel(message.fields.consumerTag);
      expect(await consumer.get(QUEUE)).toBe(false);
      await publisher.unbindQueue(QUEUE, 'events.20270109', '#');
      await expect(publisher.checkQueue('missing')).rejects.toThrow('404');
      await connection.close();

      expect(link.names.join(', ')).toBe(
        'protocol header, connection.start-ok, connection.open, channel.open, confirm.select, channel.open, ' +
          'exchange.declare, queue.bind, basic.publish events.*, basic.consume, basic.deliver events.*, basic.ack, ' +
          'basic.cancel, basic.get, queue.unbind, queue.declare, connection.close',
      );
      expect(link.writes).toMatchObject([
        { effect: 'publish', key: expect.any(String), words: hashWords(['shop.paid id-1 id-2 order-5']) },
      ]);
      await link.expectUnchangedTraffic(['basic.deliver events.*', 'basic.ack']);
      if (!splitsBytes) await expectToSurviveFuzzing(link.sent);
    },
  );

  it('keeps parsing after heartbeats, and after a message of 10 MB in each direction', async () => {
    const link = await openLink(broker.port);
    const channel = await (await connectTo(link.port, 1)).createConfirmChannel();
    const body = Buffer.alloc(10_000_000, 'order-1 ');
    const countHeartbeatDirections = () =>
      new Set(link.sent.filter(([, chunk]) => chunk[0] === 8).map(([direction]) => direction)).size;
    await waitFor(() => countHeartbeatDirections() === 2);

    await publish(channel, body);
    const message = await channel.get(QUEUE, { noAck: true });
    await channel.checkQueue(QUEUE);

    expect(message !== false && message.content.equals(body)).toBe(true);
    expect(link.names.slice(-3)).toEqual(['basic.publish', 'basic.get', 'queue.declare']);
    expect(link.requests.filter(({ isComplete }) => !isComplete)).toEqual([]);
    expect(link.writes).toMatchObject([{ form: QUEUE, words: hashWords(['order-1']) }]);
  });

  it('reports a message without confirms when it passes, and not when it is lost', async () => {
    const link = await openLink(broker.port);
    const connection = await connectTo(link.port);
    const channel = await connection.createChannel();
    link.inject({ lose: 'request', match: 'order-2' });

    channel.sendToQueue(QUEUE, Buffer.from('order-1'));
    await waitFor(async () => (await direct.checkQueue(QUEUE)).messageCount === 1);
    channel.sendToQueue(QUEUE, Buffer.from('order-2'));
    await waitForClose(connection);

    expect(await drainQueue()).toEqual(['order-1']);
    expectWrites(link, ['order-1']);
  });

  it('refuses only the selected messages of a batch', async () => {
    const link = await openLink(broker.port);
    const channel = await (await connectTo(link.port)).createConfirmChannel();
    const bodies = Array.from({ length: 50 }, (_, index) => `order-${index}`);
    const acceptedBodies = bodies.filter((body) => !body.endsWith('7'));
    link.inject({ error: 'cancelled', match: String.raw`order-\d?7`, first: 'all' });

    const results = await Promise.allSettled(bodies.map((body) => publish(channel, body)));

    expect(bodies.filter((_, index) => results[index]?.status === 'fulfilled')).toEqual(acceptedBodies);
    expect(await drainQueue()).toEqual(acceptedBodies);
    expectWrites(link, acceptedBodies);
    expect(link.requests.filter(({ isComplete }) => !isComplete)).toEqual([]);
  });

  it('loses a confirmation that covers several messages', async () => {
    const link = await openLink(broker.port);
    const channel = await (await connectTo(link.port)).createConfirmChannel();
    link.inject({ lose: 'response', match: 'order-25' });

    const results = await Promise.allSettled(
      Array.from({ length: 50 }, (_, index) => publish(channel, `order-${index}`)),
    );

    expect([results[25]?.status, link.writes[25]?.isResponseLost]).toEqual(['rejected', true]);
    expect(await drainQueue()).toContain('order-25');
  });

  it('reports a returned message as empty, and none for a missing exchange', async () => {
    const link = await openLink(broker.port);
    const channel = await (await connectTo(link.port)).createConfirmChannel();

    for (const queue of [QUEUE, 'missing']) channel.sendToQueue(queue, Buffer.from('a'), { mandatory: true });
    await channel.waitForConfirms();
    channel.on('error', () => undefined).publish('missing', '', Buffer.from('a'));
    await expect(channel.waitForConfirms()).rejects.toThrow('closed');

    expect(link.writes.map(({ form, isEmpty }) => `${form} ${isEmpty}`).toSorted()).toEqual([
      'jobs false',
      'missing true',
    ]);
  });

  it.each([
    ['request', 'basic.deliver', 0],
    ['request', 'basic.ack', 1],
    ['connection', 'basic.deliver', 1],
  ] as const)(
    'makes the broker deliver a message again after losing the %s at %s',
    async (lose, request, firstCount) => {
      const link = await openLink(broker.port);
      const connection = await connectTo(link.port);
      const channel = await connection.createChannel();
      let receivedCount = 0;
      await channel.consume(QUEUE, (message) => {
        receivedCount += 1;
        if (message !== null) channel.ack(message);
      });
      link.inject({ lose, request });

      direct.sendToQueue(QUEUE, Buffer.from('order-1'));
      await waitForClose(connection);

      expect((await receive(direct)).fields.redelivered).toBe(true);
      expect([receivedCount, link.hasGap]).toEqual([firstCount, false]);
    },
  );

  it('loses a later response, although the fault has selected a delivery and an ack before', async () => {
    const link = await openLink(broker.port);
    const channel = await (await connectTo(link.port)).createChannel();
    const delivery = receive(channel);
    await channel.checkQueue(QUEUE);
    link.inject({ lose: 'response', first: 'all' });

    direct.sendToQueue(QUEUE, Buffer.from('order-1'));
    channel.ack(await delivery);

    await expect(channel.checkQueue(QUEUE)).rejects.toThrow();
  });

  it('refuses a connection as one too many', async () => {
    const link = await openLink(broker.port);
    link.inject({ error: 'too-many-connections' });

    await expect(connectTo(link.port)).rejects.toThrow(/ConnectionClose|530/);
    await connectTo(link.port);
  });
});

describe('py-amqp', () => {
  it.each([false, true])(
    'passes unchanged and reports a commit, with single bytes: %s',
    async (splitsBytes) => {
      const link = await openLink(broker.port, { splitsBytes });
      // The broker responds to none of the methods with `nowait`, so a wrong guess would shift the later responses.
      const program = `
for name in 'ab': channel.exchange_declare(name, 'direct', auto_delete=False, nowait=True)
channel.exchange_bind('a', 'b', nowait=True)
channel.exchange_unbind('a', 'b', nowait=True)
channel.exchange_bind('a', 'b')
channel.queue_declare('c', durable=True, auto_delete=False, nowait=True)
channel.queue_bind('c', 'a', nowait=True)
channel.queue_purge('c', nowait=True)
channel.basic_consume('c', consumer_tag='d', nowait=True)
channel.basic_cancel('d', nowait=True)
channel.queue_delete('c', nowait=True)
channel.exchange_delete('b', nowait=True)
channel.tx_select()
publish('undone-1')
channel.tx_rollback()
publish('order-2')
channel.tx_commit()
publish('open-3')
connection.close()`;

      await runPython(link, 'plain', program);

      const endedRequests = link.requests.filter(({ isComplete }) => isComplete);
      expect(endedRequests.map(({ message }) => message?.name).join(', ')).toBe(
        'protocol header, connection.start-ok, connection.open, channel.open, exchange.bind, tx.select, tx.rollback, ' +
          'tx.commit, connection.close',
      );
      expect(await drainQueue()).toEqual(['order-2']);
      expectWrites(link, ['order-2']);
      await link.expectUnchangedTraffic(link.names);
      if (!splitsBytes) await expectToSurviveFuzzing(link.sent);
    },
  );

  it.each([
    ['cancelled', 'MessageNacked'],
    ['loading', 'ConnectionForced'],
    ['too-many-connections', 'NotAllowed'],
  ])('gets the error %s as %s, and the queue gets no message', async (error, exception) => {
    const link = await openLink(broker.port);
    link.inject({ error });

    await expect(runPython(link, 'confirms', "publish('failed-1')")).rejects.toThrow(
      `exceptions.${exception}`,
    );
    await runPython(link, 'confirms', "publish('order-2')");

    expect(await drainQueue()).toEqual(['order-2']);
    expectWrites(link, ['order-2']);
  });
});

async function connectTo(port: number, heartbeatSeconds = 0): Promise<ChannelModel> {
  const connection = await connect(`amqp://${HOST}:${port}?heartbeat=${heartbeatSeconds}`, { noDelay: true });
  connections.push(connection.on('error', () => undefined));
  return connection;
}

function runPython({ port }: ParsingLink, mode: 'plain' | 'confirms', program: string): Promise<unknown> {
  const args = ['-c', PYTHON_PRELUDE + program, `${HOST}:${port}`, mode];
  return promisify(execFile)(condaFile('amqp=5.3.1', 'bin/python'), args);
}

function publish(channel: ConfirmChannel, body: string | Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    channel.sendToQueue(QUEUE, Buffer.from(body), {}, (error) => (error ? reject(error) : resolve()));
  });
}

function receive(channel: Channel): Promise<ConsumeMessage> {
  return new Promise((resolve, reject) => {
    channel.consume(QUEUE, (message) => message !== null && resolve(message)).catch(reject);
  });
}

async function drainQueue(): Promise<readonly string[]> {
  const { messageCount } = await direct.checkQueue(QUEUE);
  const messages = await Promise.all(
    Array.from({ length: messageCount }, () => direct.get(QUEUE, { noAck: true })),
  );
  return messages.map((message) => (message === false ? '' : String(message.content)));
}

/** The broker confirms messages in any order. */
function expectWrites(link: ParsingLink, bodies: readonly string[]): void {
  const observedWords = link.writes.map(({ words }) => words.join());
  expect(observedWords.toSorted()).toEqual(bodies.map((body) => hashWords([body]).join()).toSorted());
  expect(link.hasGap).toBe(false);
}

async function waitForClose(connection: ChannelModel): Promise<void> {
  const closing = once(connection, 'close', { signal: AbortSignal.timeout(10_000) });
  await expect(closing).rejects.toThrow('Unexpected close');
}
