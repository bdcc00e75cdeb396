/** What could make a sweep pass without a reason, or say too much. */
import { Lab } from 'aethel-chaos';

const project = Lab.compose('test/sweep/traps/compose.yml').use({
  services: { app: { ports: { http: 8080 } }, traced: { ports: { http: 8080 } } },
  clients: { port: 'http' },
});

it('names the service that it may not trace, sweeps the other, and shows no secret', async () => {
  const { lines } = await project
    .workload('use', { calls: { get: ({ url }) => fetch(url) } })
    .sweep({ only: ['syscall'] });
  expect(lines.filter((line) => /ptrace|^app: .*\/var\/tmp/.test(line))).toEqual([
    expect.stringMatching(/^app: write \/var\/tmp\/\*\.log +✓ +✓ +✓/),
    '  the system calls of traced, which could not be traced: ptrace is not allowed here',
  ]);
});

it('does not pass a workload that does nothing', async () => {
  await expect(project.workload('idle', { calls: { rest: () => true } }).sweep()).rejects.toThrow(
    'The workload caused no network traffic and no file write',
  );
});
