/** A sweep of ./chatty, which logs 100 MB a minute. SWEEP_MINUTES shortens the ten minutes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { ROOT, scratch } from '../../chaos/test/targets/lab.ts';

const MINUTES = Number(process.env['SWEEP_MINUTES'] ?? 10);
const LINES_PER_MINUTE = 500_000;
const MAX_SAVED_LOG_BYTES = 4.2 * 1024 * 1024;

it(
  'sweeps a service with heavy logs in less than 400 MB, and saves each line at most once',
  async () => {
    // A sweep ends before its limit, when the next trials no longer fit.
    const options = ['--duration', `${MINUTES + 1}m`, '--jobs', '1', '--seed', '1', '--results', scratch];
    const args = ['sweep', '--target', 'test/sweep/chatty/target.yml', '--only', 'message', ...options];
    const lab = spawn(process.execPath, ['chaos/main.ts', ...args], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit'],
    });

    let peakBytes = 0;
    const sampler = setInterval(() => {
      const peakKib = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${lab.pid}/status`, 'utf8'))?.[1];
      peakBytes = Math.max(peakBytes, Number(peakKib ?? 0) * 1024);
    }, 200);
    lab.on('exit', () => clearInterval(sampler));
    const [output] = await Promise.all([text(lab.stdout), once(lab, 'close')]);

    const logs = globSync('sweep-*/sweep-*/app.log', { cwd: scratch }).map((file) =>
      readFileSync(path.join(scratch, file), 'utf8'),
    );
    const lineIds = logs.flatMap((log) => log.match(/(?<=debug )\S+/g) ?? []);
    const gaps = logs.flatMap((log) => log.match(/(?<=left out )\d+/g) ?? []);
    const lineCount = gaps.reduce((sum, gap) => sum + Number(gap), lineIds.length);
    console.log(`${Math.round(peakBytes / 1e6)} MB at the peak, ${lineCount} lines in ${logs.length} runs`);

    expect(output).toContain('did not fit into the time limit');
    expect(peakBytes).toBeLessThan(400e6);
    expect(lab.exitCode).toBe(2);
    expect(lineCount).toBeGreaterThan(0.9 * MINUTES * LINES_PER_MINUTE);
    expect(new Set(lineIds).size).toBe(lineIds.length);
    expect(Math.max(...logs.map((log) => log.length))).toBeLessThan(MAX_SAVED_LOG_BYTES);
  },
  (MINUTES + 3) * 60_000,
);
