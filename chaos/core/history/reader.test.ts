import { writeFileSync } from 'node:fs';
import path from 'node:path';
import * as fc from 'fast-check';
import { History } from './history.ts';
import { HistoryUnreadableError, Op } from './op.ts';
import { readHistory } from './reader.ts';
import { newDirectory } from '../../test/support/directory.ts';
import { faultFacts } from '../../test/support/fault-facts.ts';
import { CallTracker } from './call.ts';
import { LAB_EVENTS, FAULT_EVENT } from './events.ts';

const directory = newDirectory();

async function linesOf(file: string): Promise<readonly Op[]> {
  const lines: Op[] = [];
  for await (const op of readHistory(file)) lines.push(op);
  return lines;
}

function fileOf(name: string, text: string | Uint8Array): string {
  const file = path.join(directory, name);
  writeFileSync(file, text);
  return file;
}

const MARK = '{"process":"lab","type":"info","f":"mark","value":"steady","time":1}';

describe('a history', () => {
  it('is read as it was written', async () => {
    const file = path.join(directory, 'written.jsonl');
    const history = new History(file);
    const heard: Op[] = [];
    history.addListener((op) => heard.push(op));
    history.invoke({ f: 'store.write', node: 'a', value: { key: 'ç\n"' } }).complete('ok', { acks: 1 });
    history.add(
      FAULT_EVENT.createOp({ id: 0, phase: 'begun', ...faultFacts({ kind: 'kill', nodes: ['a'] }) }),
      12.34,
    );
    history.add(LAB_EVENTS.measured.createOp({ what: 'x', from: 0, ms: null, budgetMs: 5, round: 1 }));
    await history.close();
    expect(await linesOf(file)).toEqual(heard);
    expect(heard[2]?.time).toBe(12.3);
  });

  it('gives a process one call at a time, and none after an unknown outcome', () => {
    const history = new History(null);
    const processes: unknown[] = [];
    history.addListener(({ type, process }) => type === 'invoke' && processes.push(process));
    const invoke = (time: number) => history.invoke({ f: 'a.call', value: null }, time);
    const first = invoke(0);
    const second = invoke(0);
    first.complete('info');
    second.complete('fail');
    for (const time of [0, 1e8, 1e8]) invoke(time);
    expect(processes).toEqual([0, 1, 2, 1, 3]);
  });

  it('is paired into calls, of which an unended one has an unknown outcome', () => {
    const calls = new CallTracker();
    const invocation = { process: 0, type: 'invoke', f: 'a.call', value: 1, time: 1 } as const;
    for (const process of [0, 1]) calls.add({ ...invocation, process });
    expect(calls.add({ ...invocation, type: 'ok', value: 2, time: 3 })).toMatchObject({
      input: 1,
      output: 2,
      outcome: 'ok',
      invokedAt: 1,
      endedAt: 3,
    });
    expect(() => calls.add({ ...invocation, process: 1 })).toThrow('two calls open');
    expect(calls.close()).toMatchObject([{ process: 1, outcome: 'info', endedAt: Infinity }]);
  });

  it('is refused where it is cut short, where a line is no line, and where one never ends', async () => {
    await expect(linesOf(fileOf('short', `${MARK}\n${MARK.slice(0, 20)}`))).rejects.toThrow(
      'line 2: the file is truncated',
    );
    await expect(linesOf(fileOf('other', `${MARK}\n{"type":"mark"}\n`))).rejects.toThrow('line 2:');
    await expect(linesOf(fileOf('binary', Buffer.from([0xff, 0xfe, 0x0a])))).rejects.toThrow(
      'line 1: not JSON',
    );
    await expect(linesOf(fileOf('long', 'x'.repeat(5_000_000)))).rejects.toThrow('longer than');
    expect(await linesOf(fileOf('empty', ''))).toEqual([]);
  });

  it('comes in pieces of any size', async () => {
    const text = `${MARK}\n`.repeat(5_000);
    expect(await linesOf(fileOf('pieces', text))).toHaveLength(5_000);
  });
});

describe('a line', () => {
  async function expectReadOrRefused(line: Uint8Array): Promise<void> {
    await linesOf(fileOf('any', Buffer.concat([line, Buffer.from('\n')]))).catch((error: unknown) => {
      expect(error).toBeInstanceOf(HistoryUnreadableError);
    });
  }

  it('of any bytes is read or refused, and nothing else', async () => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 400 }), expectReadOrRefused));
  });

  it('of any JSON is read or refused, and nothing else', async () => {
    const anything = fc.oneof(
      fc.json(),
      fc
        .record({ type: fc.constantFrom('ok', 'invoke'), process: fc.nat(), f: fc.json(), time: fc.double() })
        .map((one) => JSON.stringify(one)),
    );
    await fc.assert(fc.property(anything, (text) => expectReadOrRefused(Buffer.from(text))));
  });

  it('with one field changed is the same line, or refused', async () => {
    const line = JSON.parse(MARK) as Record<string, unknown>;
    await fc.assert(
      fc.property(fc.constantFrom(...Object.keys(line)), fc.jsonValue(), (field, value) => {
        const parsed = Op.safeParse({ ...line, [field]: value });
        if (parsed.success) expect(parsed.data).toMatchObject({ [field]: value });
      }),
    );
  });
});
