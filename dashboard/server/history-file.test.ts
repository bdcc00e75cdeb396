import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { LAB } from '../../chaos/core/history/events.ts';
import { History } from '../../chaos/core/history/history.ts';
import { recordHistory } from './history-file.ts';

describe('the history of a session', () => {
  let place: string;
  let history: History;
  let errors: unknown[];
  const failed = (error: unknown): void => void errors.push(error);
  const add = (at: number): number => history.add(LAB.mark.op('healed'), at);

  beforeEach(() => {
    place = mkdtempSync(path.join(tmpdir(), 'room-history-'));
    [history, errors] = [new History(null), []];
  });
  afterEach(() => rmSync(place, { recursive: true, force: true }));

  it('keeps two files, each with the first line', () => {
    const file = recordHistory(history, place, failed, 1);
    for (const at of [0, 1, 2, 3]) add(at);
    expect([timesIn(`${file}.1`), timesIn(file)]).toEqual([
      [0, 2],
      [0, 3],
    ]);
  });

  it('goes to the temporary directory where its own cannot be made', () => {
    writeFileSync(path.join(place, 'file'), '');
    const file = recordHistory(history, path.join(place, 'file', path.basename(place)), failed);
    add(0);
    expect([path.dirname(file), timesIn(file)]).toEqual([place, [0]]);
  });

  it('reports a line that it cannot write, and does not throw', () => {
    recordHistory(history, place, failed);
    rmSync(place, { recursive: true });
    add(0);
    expect(errors).toMatchObject([{ code: 'ENOENT' }]);
  });
});

function timesIn(file: string): number[] {
  const lines = readFileSync(file, 'utf8').trim().split('\n');
  return lines.map((line) => (JSON.parse(line) as { time: number }).time);
}
