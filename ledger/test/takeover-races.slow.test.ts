/**
 * The takeover of a lost site, at the worst moments: the command is killed, a rival takeover runs, or the lost site
 * returns. The tests run in virtual time on nodes in memory. ./takeover.slow.test.ts runs the command on real nodes.
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { jest } from '@jest/globals';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { readArchivedLines } from '../archive.ts';
import { computeAccounts } from '../core/balances.ts';
import { parseEntryHeader, SealedEntry, sum } from '../core/schema.ts';
import type { LedgerProcess, TakeoverCommand, Write } from './support/memory-ledger.ts';
import {
  ALL_NODES,
  expectSound,
  expectSoundAfterRestart,
  type Ledger,
  LOST_NODES,
  MemoryLedger,
  NEVER,
  NORTH_NODES,
  payCentavos,
  SOUTH_NODES,
  SPARE_NODES,
  startServing,
  startTwoSites,
  SUCCESSOR,
  SURVIVING_NODES,
  waitForStatus,
} from './support/two-sites.ts';
import { itInVirtualTime, sleep, waitFor } from './support/virtual-time.ts';

/** Recognises the first write of each step of a takeover into epoch 1. */
const TAKEOVER_STEPS = {
  'closes the registers': ({ key }: Write) => key.includes('/register/0/'),
  'takes its first ballot': ({ key }: Write) => key.includes('/register/1/'),
  'proposes the recovery': ({ key, isVote }: Write) => key.includes('/register/1/') && isVote,
  'stores its checkpoint': ({ key }: Write) => key.includes('/checkpoint/slot/'),
  'announces its checkpoint': ({ key }: Write) => key.endsWith('/entry/checkpoint'),
};
type TakeoverStep = keyof typeof TAKEOVER_STEPS;

describe('two takeovers of one site', () => {
  itInVirtualTime('create no money if the first returns with the longer chain', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    loseForGood(ledger, north);
    const first = await takeOver({
      directory: 'first',
      nodes: SPARE_NODES,
      beforeWrite: atStep('takes its first ballot', () => ledger.lattice.partition(SOUTH_NODES, SPARE_NODES)),
    });
    expect(await first.pay(900, { to: 'caio' })).toBe('settled');
    await payCentavos(first, 12);

    await expect(takeOver()).rejects.toThrow('Another takeover of north has begun');
    const second = await takeOver({ ignore: ['other-takeover'] });
    expect([first.getState().epoch, second.getState().epoch]).toEqual([1, 2]);
    await waitFor(() => expect(south.getState('north').epoch).toBe(2));
    expect(await south.pay(1_996)).toBe('settled');

    ledger.lattice.partition(SURVIVING_NODES);
    await waitForStatus(first, 'fenced');
    expect(await south.pay(900, { from: 'caio' })).toBe('rejected');
    await expectSoundAfterRestart(ledger, [second, south], ['first', 'successor']);
  });

  itInVirtualTime('leave only the later one serving if they run at the same time', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    north.kill();
    const ignore = ['running-witnesses', 'other-takeover'] as const;

    const [first, second] = await raceTakeovers((options) => takeOver({ ...options, ignore }));

    await waitForStatus(first, 'fenced');
    expect([await first.pay(996), await second.pay(996)]).toEqual(['fenced', 'settled']);
    await expectSoundAfterRestart(ledger, [second, south], ['first', 'successor']);
  });

  itInVirtualTime(
    'lead restarted processes to the later one, behind more than a page of imported entries',
    async () => {
      const { ledger, north, south, takeOver } = await startTwoSites(undefined, 75);
      cutOffNorth(ledger);
      await payCentavos(north, 72);
      const { archivePath } = ledger.getDirectory('north');
      await waitFor(() => expect([...readArchivedLines([archivePath], 'north')]).not.toEqual([]));
      loseForGood(ledger, north);
      await takeOverUnseen(ledger, takeOver);

      const second = await takeOver({ ignore: ['other-takeover'], archives: [archivePath] });
      ledger.lattice.partition(SURVIVING_NODES);
      await waitFor(() =>
        expect(listCheckpointNames(ledger, 'n6')).toContainEqual(expect.stringMatching(/^0+2\//)),
      );
      await waitFor(() =>
        expect(JSON.stringify(ledger.lattice.listValues('n3', /ring\/000005/))).toContain('recover'),
      );

      await expectSoundAfterRestart(ledger, [second, south], ['north', 'successor']);
    },
  );

  itInVirtualTime('pass the audit if only the later one has kept an order of the lost site', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await ledger.order(north, { type: 'open-accounts', names: ['dora'] });
    await payUntilCheckpoint(ledger, north);
    loseForGood(ledger, north);
    await takeOverUnseen(ledger, takeOver);

    const archives = [ledger.getDirectory('north').archivePath];
    const second = await takeOver({ ignore: ['other-takeover'], archives });

    expect(await second.pay(1, { to: 'dora' })).toBe('settled');
    await expectSound(ledger, [second, south], ['north', 'first', 'successor']);
  });

  itInVirtualTime('stop as forked if no other site could tell them apart', async () => {
    const ledger = new MemoryLedger(newDirectory(), ALL_NODES, { north: NORTH_NODES });
    const north = await startServing(ledger, { site: 'north', nodes: NORTH_NODES });
    await payCentavos(north, 4);
    loseForGood(ledger, north);
    ledger.lattice.partition(SOUTH_NODES, SPARE_NODES);
    const command = { ...SUCCESSOR, otherSites: [] };
    const first = await ledger.takeOver({ ...command, directory: 'first', nodes: SPARE_NODES });
    const second = await ledger.takeOver(command);

    ledger.lattice.partition(SURVIVING_NODES);

    await waitFor(() => expect([first.status, second.status]).toEqual(['forked', 'forked']));
    expect([await first.pay(996), await second.pay(996)]).toEqual(['forked', 'forked']);
  });
});

describe('a lost site that returns', () => {
  const moments = Object.keys(TAKEOVER_STEPS).flatMap((step) => [
    { step: step as TakeoverStep, isKilled: false },
    { step: step as TakeoverStep, isKilled: true },
  ]);
  for (const { step, isKilled } of moments) {
    const title = `far ahead, as the command ${step}${isKilled ? ' and is killed' : ''}, is fenced off`;
    itInVirtualTime(title, async () => {
      const { ledger, north, south, takeOver } = await startTwoSites();
      expect(await south.pay(1_200)).toBe('settled');
      cutOffNorth(ledger);
      // The south's request for money stays open throughout the takeover.
      void south.pay(400);
      await payUntilRemoved(ledger, north, 'n1', 6);

      const beforeWrite = atStep(step, (command) => {
        ledger.lattice.heal();
        if (isKilled) command.kill();
      });
      const firstRun = await takeOver({ beforeWrite });
      // The lost site's nodes are back, and nothing shows that a takeover has begun before its first write.
      const successor = isKilled ? await takeOver({ ignore: ['running-witnesses'] }) : firstRun;

      await waitForStatus(north, 'fenced');
      expect(await successor.pay(1_100, { from: 'bia', to: 'caio' })).toBe('settled');
      await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
    });
  }

  for (const nodes of [SOUTH_NODES, [...SOUTH_NODES, ...LOST_NODES]]) {
    itInVirtualTime(`does not keep the successor from starting on ${nodes.join(' ')}`, async () => {
      const { ledger, north, south, takeOver } = await startTwoSites();
      cutOffNorth(ledger);
      await payUntilRemoved(ledger, north, 'n1', 4);
      // With --no-serve, the command exits at once.
      (await takeOver()).kill();
      const { archivePath } = ledger.getDirectory('successor');
      const archivedEntries = [...readArchivedLines([archivePath], 'north')].filter((line) => line !== '');
      expect(archivedEntries).toHaveLength(5);

      ledger.lattice.heal();
      expect(listStoredSequences(ledger, 'n3')).not.toContain(3);

      const successor = await startServing(ledger, { ...SUCCESSOR, nodes });
      expect(successor.getBook().shares.get('ana')).toBe(996);
      await expectSound(ledger, [successor, south], ['successor']);
    });
  }

  itInVirtualTime('causes no additional requests with its longer chain', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    const successor = await takeOver();
    await payCentavos(north, 14);
    await expectSound(ledger, [successor, south], ['successor']);
    const requestsBefore = await countIdleRequests(ledger);

    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');
    north.kill();

    expect(Math.max(...listStoredSequences(ledger, 'n3'))).toBe(18);
    expect((await countIdleRequests(ledger)) / requestsBefore).toBeLessThan(1.1);
  });

  itInVirtualTime('makes a successor without its archive report the missing entry, not a fence', async () => {
    const { ledger, north, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await payUntilRemoved(ledger, north, 'n1', 4);
    (await takeOver()).kill();
    rmSync(ledger.getDirectory('successor').archivePath, { recursive: true });

    ledger.lattice.heal();
    const successor = ledger.serve(SUCCESSOR);

    await waitForStatus(successor, 'incomplete');
    expect(successor.service.status).toMatchObject({ reason: expect.stringContaining('Entry 1 of north') });
  });

  itInVirtualTime('does not win with a key that it was given while it was cut off', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await ledger.order(north, { type: 'open-accounts', names: ['dora'] });
    const newKey = ledger.getDirectory('north').writeKey();
    await ledger.order(north, { type: 'configure', public_key: newKey, witnesses: NORTH_NODES });
    await payUntilCheckpoint(ledger, north);
    const successor = await takeOver();
    await payUntilRemoved(ledger, successor, 'n3', 2);

    ledger.lattice.heal();

    await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime(
    'says that it is fenced off, even after the successor has changed its witnesses',
    async () => {
      const { ledger, north, takeOver } = await startTwoSites();
      cutOffNorth(ledger);
      const successor = await takeOver({ nodes: [...SOUTH_NODES, 'n6'] });
      const { key } = successor.getState();
      const witnesses = ['n4', 'n5', 'n6'];
      await ledger.order(successor, { type: 'configure', public_key: key, epoch: 1, witnesses });

      ledger.lattice.heal();

      await waitFor(() => expect(north.getState().witnesses).toEqual(witnesses));
      expect(north.status).toBe('fenced');
    },
  );

  itInVirtualTime("leaves the successor's backlog on the nodes", async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    const successor = await takeOver();
    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');
    const oldArchive = ledger.getDirectory('north').archivePath;
    const oldFiles = readdirSync(oldArchive);

    // A file in the place of the directory makes every write to the archive fail.
    const { archivePath } = ledger.getDirectory('successor');
    rmSync(archivePath, { recursive: true });
    writeFileSync(archivePath, '');
    await payUntilRemoved(ledger, successor, 'n3', 9);
    expect(successor.service.archiveAlarm).not.toBeNull();
    rmSync(archivePath);
    await waitFor(() => expect(successor.service.archiveAlarm).toBeNull());

    expect(readdirSync(oldArchive)).toEqual(oldFiles);
    await expectSound(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime('stops at a closed register, even if no other site has a fence', async () => {
    const ledger = new MemoryLedger(newDirectory(), ALL_NODES, { north: NORTH_NODES });
    const north = await startServing(ledger, { site: 'north', nodes: NORTH_NODES });
    cutOffNorth(ledger);
    const beforeWrite = atStep('takes its first ballot', (command) => command.kill());
    await ledger.takeOver({ ...SUCCESSOR, otherSites: [], beforeWrite });

    ledger.lattice.heal();

    await waitForStatus(north, 'fenced');
    expect(north.getState().epoch).toBe(0);
  });
});

describe('a command that ends early', () => {
  itInVirtualTime('has published the recovery before it reports success', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    loseForGood(ledger, north);
    const isRecoveryPublication = ({ key }: Write): boolean => key.includes('/ring/000005/');
    const beforeWrite = (write: Write) => (isRecoveryPublication(write) ? sleep(1_000) : undefined);

    (await takeOver({ beforeWrite })).kill();

    expect(listStoredSequences(ledger, 'n3')).toContain(5);
    await expectSound(ledger, [await startServing(ledger, SUCCESSOR), south], ['successor']);
  });

  itInVirtualTime('has granted no money on a recovery that its repetition replaces', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await payUntilRemoved(ledger, north, 'n1', 5);
    void south.pay(1_200);
    await waitFor(() => expect(south.getState().channels).toMatchObject([{ requests: [{ number: 1 }] }]));

    // The checkpoint is so slow that the new process has the time to respond to the request.
    const beforeWrite = async (write: Write, command: LedgerProcess): Promise<void> => {
      if (!TAKEOVER_STEPS['stores its checkpoint'](write)) return;
      await sleep(3_000);
      command.kill();
    };
    await takeOver({ beforeWrite });
    expect(listStoredSequences(ledger, 'n3')).toContain(5);
    expect(south.getState('north').epoch).toBe(0);

    ledger.lattice.heal();
    const successor = await takeOver();

    expect(successor.getState().head.sequence).toBeGreaterThan(6);
    await waitFor(() => expect(south.getState().channels).toMatchObject([{ credited: 1 }]));
    await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime('does not mistake its own first recovery for a fork', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    // The north removes only its first three entries. The repetition then continues after a checkpoint, and still
    // remembers the north's entry 5, in whose place the first recovery stands.
    await waitUntilDeadlinesPass(north);
    await payCentavos(north, 14);
    await waitFor(() => expect(listStoredSequences(ledger, 'n1')).not.toContain(1));
    await takeOver({ beforeWrite: atStep('stores its checkpoint', (command) => command.kill()) });
    ledger.lattice.heal();

    const successor = await takeOver();
    expect(successor.getBook().entries[0]?.sequence).toBe(4);
    expect(successor.getState().head.sequence).toBe(19);

    // The process repairs a deleted entry only if it has compared its entries with the nodes, and found no fork.
    ledger.lattice.deleteKeys('n3', /^ledger\/north\/.*\/ring\/000007\//);
    await waitFor(() => expect(listStoredSequences(ledger, 'n3')).toContain(7));
    await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime('passes the audit if only its repetition has kept an order of the lost site', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await waitUntilDeadlinesPass(north);
    await payCentavos(north, 1);
    await ledger.order(north, { type: 'open-accounts', names: ['dora'] });
    await payCentavos(north, 12);
    await waitFor(() => expect(listStoredSequences(ledger, 'n1')).not.toContain(1));
    await takeOver({ beforeWrite: atStep('stores its checkpoint', (command) => command.kill()) });
    ledger.lattice.heal();

    const successor = await takeOver();

    expect(await successor.pay(1, { to: 'dora' })).toBe('settled');
    await expectSound(ledger, [successor, south], ['north', 'successor']);
  });

  const BALANCES_OF_CAIO = [
    ['takes its first ballot', 0],
    ['stores its checkpoint', 77],
  ] as const;
  for (const [step, balanceOfCaio] of BALANCES_OF_CAIO) {
    itInVirtualTime(
      `is completed if it ends when it ${step}, and a rival of the vote that it kept returns`,
      async () => {
        const { ledger, north, south, takeOver } = await startWithReplacedVote();
        await payCentavos(north, 1);
        await takeOver({ beforeWrite: atStep(step, (command) => command.kill()) });
        ledger.lattice.heal();
        await waitForStatus(north, 'fenced');

        const successor = await takeOver();

        expect(successor.getBook().shares.get('caio')).toBe(balanceOfCaio);
        expect(await successor.pay(1)).toBe('settled');
        await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
      },
    );
  }
});

describe('a repeated command whose kept vote has a rival with a checkpoint', () => {
  const killAtCheckpoint = () => atStep('stores its checkpoint', (command) => command.kill());

  itInVirtualTime('passes the audit', async () => {
    const { ledger, north, south, takeOver } = await startWithReplacedVote();
    await payUntilCheckpoint(ledger, north);
    await takeOver({ beforeWrite: killAtCheckpoint() });
    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');

    const successor = await takeOver();

    expect(await successor.pay(1)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime('passes the audit if the vote was archived without the recovery', async () => {
    // The vote is entry 5, so the first command archives it for a regular checkpoint.
    const { ledger, north, south, takeOver } = await startWithReplacedVote({ entriesPerCheckpoint: 5 });
    await payCentavos(north, 6);
    await waitFor(() =>
      expect(listCheckpointNames(ledger, 'n1')).toEqual([expect.stringMatching(/\/0+10\/$/)]),
    );
    await takeOver({ beforeWrite: atStep('proposes the recovery', (command) => command.kill()) });
    const { archivePath } = ledger.getDirectory('successor');
    await waitFor(() => expect([...readArchivedLines([archivePath], 'north')].join()).toContain('caio'));
    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');

    const successor = await takeOver();

    expect(await successor.pay(1)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime('is completed if the vote requests money from the other site', async () => {
    const { ledger, north, south, takeOver } = await startWithReplacedVote({ amount: 1_500 });
    await payUntilCheckpoint(ledger, north);
    await takeOver({ beforeWrite: killAtCheckpoint() });
    await sleep(3_000);
    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');

    const successor = await takeOver();

    expect(await successor.pay(1_500)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime('creates no money if the vote grants more than its rival', async () => {
    const { ledger, secondNorth, south, takeOver } = await startWithStalledGrant();
    cutOffNorth(ledger);
    expect(await secondNorth.pay(600)).toBe('settled');
    await payUntilCheckpoint(ledger, secondNorth);

    await takeOver({ beforeWrite: killAtCheckpoint() });
    await sleep(3_000);
    ledger.lattice.heal();
    await waitForStatus(secondNorth, 'fenced');
    const successor = await takeOver();

    await waitFor(() => expect(south.getState('north')).toEqual(successor.getState()));
    const accounts = computeAccounts([successor.getBook(), south.getBook()]);
    expect(sum(accounts.map(({ balance }) => balance))).toBe(2_000);
    await expectSoundAfterRestart(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime('is completed if the rival is the last entry of that checkpoint', async () => {
    const { ledger, north, south, takeOver } = await startWithReplacedVote({ entriesPerCheckpoint: 5 });
    await payCentavos(north, 1);
    await waitFor(() => expect(listCheckpointNames(ledger, 'n1')).toHaveLength(1));
    await takeOver({ beforeWrite: killAtCheckpoint() });
    ledger.lattice.heal();
    await waitForStatus(north, 'fenced');

    const successor = await takeOver();

    expect(await successor.pay(1)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, south], ['successor']);
  });
});

describe('a process that has not read of a new account', () => {
  itInVirtualTime('does not rely on nodes that are no witnesses of its site', async () => {
    const { ledger, north } = await startTwoSites();
    const lagging = await startServing(ledger, { site: 'north', nodes: ['n6', 'n7', ...NORTH_NODES] });
    ledger.lattice.partition([...NORTH_NODES, 'n3', 'n4'], SPARE_NODES);
    await ledger.order(north, { type: 'open-accounts', names: ['dora'] });
    const id = `north.${Math.ceil(Date.now() / 1_000) + 30}.rent`;
    const transfer = { id, from: 'ana', to: 'dora', amount: 1 };
    expect(await north.sendTransfer(transfer)).toBe('settled');

    expect(await lagging.sendTransfer(transfer)).toBe('paused');
  });

  itInVirtualTime('does not call a transfer invalid that another process has settled', async () => {
    const { ledger, north } = await startTwoSites();
    const lagging = await startServing(ledger, { site: 'north', nodes: ['n6', ...NORTH_NODES] });
    ledger.lattice.partition([...NORTH_NODES, 'n3', 'n4'], SPARE_NODES);
    await ledger.order(north, { type: 'open-accounts', names: ['dora'] });
    const id = `north.${Math.ceil(Date.now() / 1_000) + 30}.rent`;
    const transfer = { id, from: 'ana', to: 'dora', amount: 1 };
    expect(await north.sendTransfer(transfer)).toBe('settled');

    expect(await lagging.sendTransfer(transfer)).toBe('paused');
    ledger.lattice.heal();
    expect(await lagging.sendTransfer(transfer)).toBe('settled');
    expect(await lagging.pay(1, { to: 'nobody' })).toBe('bad-request');
  });
});

describe('the search for the newest entries', () => {
  itInVirtualTime('refuses a directory that is not an archive, before it fences anything off', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await payUntilCheckpoint(ledger, north);
    loseForGood(ledger, north);
    const { path, archivePath } = ledger.getDirectory('north');

    await expect(takeOver({ archives: [path] })).rejects.toThrow('it is not an archive of north');
    expect(south.getState().fences).toBeUndefined();

    const successor = await takeOver({ archives: [archivePath] });
    expect(successor.getState().head.sequence).toBeGreaterThan(6);
    await expectSound(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime(
    'gives up a later checkpoint without its entries only if the operator says so',
    async () => {
      const { ledger, north, south, takeOver } = await startTwoSites();
      cutOffNorth(ledger);
      await payUntilCheckpoint(ledger, north);
      ledger.lattice.holdBackKeys(/\/(ring|register)\//);
      ledger.lattice.heal();
      loseForGood(ledger, north);
      ledger.lattice.releaseKeys();

      await expect(takeOver()).rejects.toThrow('after entry 4, add `--ignore later-checkpoint`');
      const successor = await takeOver({ ignore: ['later-checkpoint'] });

      expect(successor.getBook().shares.get('ana')).toBe(996);
      await expectSound(ledger, [successor, south], ['north', 'successor']);
    },
  );

  itInVirtualTime('imports an archive into fewer nodes than a majority of the lost witnesses', async () => {
    const lostNodes = [...LOST_NODES, ...SPARE_NODES, 'n9'];
    const witnesses = [...lostNodes, 'n5'];
    const ledger = new MemoryLedger(newDirectory(), [...ALL_NODES, 'n9'], { north: witnesses });
    const north = await startServing(ledger, { site: 'north', nodes: witnesses });
    ledger.lattice.partition(lostNodes, SOUTH_NODES);
    await payCentavos(north, 3);
    await waitFor(() => expect(listCheckpointNames(ledger, 'n1')).toHaveLength(1));

    const archives = [ledger.getDirectory('north').archivePath];
    const successor = await ledger.takeOver({ ...SUCCESSOR, otherSites: [], archives });

    expect(successor.getBook().shares.get('ana')).toBe(997);
  });

  itInVirtualTime('waits for a grant that the other site has credited', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    ledger.lattice.partition([...LOST_NODES, ...SOUTH_NODES], SPARE_NODES);
    expect(await south.pay(1_996)).toBe('settled');
    ledger.lattice.holdBackKeys(/^ledger\/north\//);
    loseForGood(ledger, north);

    await expect(takeOver({ nodes: SPARE_NODES })).rejects.toThrow('south has exchanged money with entries');
    ledger.lattice.releaseKeys();
    const successor = await takeOver({ nodes: SPARE_NODES });

    expect(await successor.pay(1)).toBe('rejected');
    await expectSound(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime('keeps no vote whose rival the other site has credited', async () => {
    const { ledger, secondNorth, south, takeOver } = await startWithStalledGrant();
    ledger.lattice.partition([...LOST_NODES, 'n3', 'n4'], ['n5', ...SPARE_NODES]);
    expect(await secondNorth.pay(600)).toBe('settled');
    await waitFor(() => expect(south.getState().channels).toMatchObject([{ credited: 1 }]));
    ledger.lattice.holdBackKeys(/^ledger\/north\/.*\/(ring|register\/0)\//);
    loseForGood(ledger, secondNorth);

    const command = takeOver({ nodes: SPARE_NODES });
    await sleep(3_000);
    ledger.lattice.releaseKeys();
    const successor = await command;

    await waitFor(() => expect(south.getState('north')).toEqual(successor.getState()));
    const accounts = computeAccounts([successor.getBook(), south.getBook()]);
    expect(sum(accounts.map(({ balance }) => balance))).toBe(2_000);
    await expectSound(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime(
    'keeps a vote that the other site has credited, if the nodes have lost its entry',
    async () => {
      const { ledger, north, south, takeOver } = await startTwoSites();
      expect(await south.pay(1_200)).toBe('settled');
      loseForGood(ledger, north);
      ledger.lattice.deleteKeys('n5', /^ledger\/north\/.*\/ring\/000005\//);
      expect(listStoredSequences(ledger, 'n3')).not.toContain(5);

      const successor = await takeOver();

      await expectSound(ledger, [successor, south], ['successor']);
    },
  );

  itInVirtualTime("keeps a settled payment that only the witnesses' votes have", async () => {
    const isLastPublication = ({ key }: Write): boolean => key.includes('/ring/000005/');
    const { ledger, north, south, takeOver } = await startTwoSites((write) =>
      isLastPublication(write) ? NEVER : undefined,
    );
    expect(await north.pay(77, { to: 'caio' })).toBe('settled');
    loseForGood(ledger, north);

    const successor = await takeOver();

    expect(successor.getBook().shares.get('caio')).toBe(77);
    await expectSound(ledger, [successor, south], ['successor']);
  });

  itInVirtualTime(
    'may keep a vote that the lost site has replaced, and the audit is still sound',
    async () => {
      const { ledger, north, south, takeOver } = await startWithReplacedVote();
      await payUntilCheckpoint(ledger, north);

      const successor = await takeOver();

      expect(await successor.pay(77, { from: 'caio' })).toBe('settled');
      await expectSound(ledger, [successor, south], ['north', 'successor']);
    },
  );
});

describe('a ledger with an added site', () => {
  itInVirtualTime('needs both other sites to take over the site that has added it', async () => {
    const { ledger, north, south, west, takeOver } = await startThreeSites();
    cutOffNorth(ledger);
    await payUntilRemoved(ledger, north, 'n1', 5);

    await expect(takeOver()).rejects.toThrow('No process of the site west responds');
    const successor = await takeOver({ otherSites: [south, west] });
    ledger.lattice.heal();

    await waitForStatus(north, 'fenced');
    await waitFor(() => expect(west.getState('north').epoch).toBe(1));
    expect(await west.pay(1_896)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, south, west], ['north', 'successor']);
  });

  itInVirtualTime('replaces a takeover that has left its fence at only one site', async () => {
    const { ledger, north, south, west, takeOver } = await startThreeSites();
    loseForGood(ledger, north);
    const rivalFence = {
      lost_site: 'north',
      lost_epoch: 0,
      successor_key: ledger.getDirectory('first').writeKey(),
    };
    await ledger.order(west, { type: 'fence', ...rivalFence });
    const otherSites = [south, west];

    await expect(takeOver({ otherSites })).rejects.toThrow('Another takeover of north has begun');
    const successor = await takeOver({ otherSites, ignore: ['other-takeover'] });

    expect(await successor.pay(1_896)).toBe('settled');
    await expectSound(ledger, [successor, south, west], ['successor']);
  });

  itInVirtualTime('takes over the added site, with the money that it has drawn', async () => {
    const { ledger, north, south, west, takeOver } = await startThreeSites();
    const sharesBeforeCut = new Map(west.getBook().shares);
    ledger.lattice.partition([...LOST_NODES, ...SOUTH_NODES], SPARE_NODES);
    await payUntilRemoved(ledger, west, 'n6', 2);

    const successor = await takeOver({ site: 'west', otherSites: [north, south] });
    expect(successor.getBook().shares).toEqual(sharesBeforeCut);
    ledger.lattice.heal();

    await waitForStatus(west, 'fenced');
    await expectSound(ledger, [successor, north, south], ['north', 'successor']);
    expect(await south.pay(1_896)).toBe('settled');
    await expectSoundAfterRestart(ledger, [successor, north, south], ['north', 'west', 'successor']);
  });
});

describe('a site that the lost site has added while it was cut off', () => {
  itInVirtualTime('stops paying with abandoned money when it reads the takeover', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    const west = await addWestBehindCut(ledger, north);
    expect(await west.pay(1)).toBe('settled');
    const successor = await takeOver();

    ledger.lattice.heal();

    await waitFor(() => expect(west.getState('north').epoch).toBe(1));
    expect(await west.pay(1)).toBe('starting');
    await expectSound(ledger, [successor, south], ['north', 'successor']);
  });

  itInVirtualTime('must get a fence too, if an archive has the order that adds it', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    const west = await addWestBehindCut(ledger, north);
    await payUntilCheckpoint(ledger, north);
    // The archive ends before the grant of this money.
    expect(await west.pay(900)).toBe('settled');
    north.kill();
    const archives = [ledger.getDirectory('north').archivePath];

    await expect(takeOver({ archives })).rejects.toThrow('No process of the site west responds');
    expect(south.getState().fences).toBeUndefined();
    ledger.lattice.partition(SURVIVING_NODES);
    const successor = await takeOver({ archives, otherSites: [south, west] });

    await expectSound(ledger, [successor, south, west], ['successor']);
  });

  itInVirtualTime('must get a fence too, if the order that adds it arrives during the takeover', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    const west = await addWestBehindCut(ledger, north);
    const beforeWrite = atStep('closes the registers', () => ledger.lattice.heal());

    await expect(takeOver({ beforeWrite })).rejects.toThrow('north has added the site west');
    const successor = await takeOver({ otherSites: [south, west] });

    await expectSound(ledger, [successor, south, west], ['successor']);
  });
});

describe('a site that has been taken over', () => {
  itInVirtualTime('is taken over again, and both lost processes stop when they return', async () => {
    const { ledger, north, south, takeOver } = await startTwoSites();
    cutOffNorth(ledger);
    await payUntilRemoved(ledger, north, 'n1', 5);
    const first = await takeOver({ directory: 'first', nodes: ['n6', 'n7', 'n5'] });
    await waitFor(() => expect(south.getState('north').epoch).toBe(1));
    expect(await south.pay(1_200)).toBe('settled');
    ledger.lattice.partition(LOST_NODES, SOUTH_NODES, SPARE_NODES);
    await payUntilRemoved(ledger, first, 'n6', 7);

    const second = await takeOver();
    expect(second.getState().epoch).toBe(2);
    ledger.lattice.heal();

    await waitFor(() => expect([north.status, first.status]).toEqual(['fenced', 'fenced']));
    expect(await second.pay(796)).toBe('settled');
    await expectSoundAfterRestart(ledger, [second, south], ['north', 'first', 'successor']);
  });

  itInVirtualTime('is not taken over again while its new witnesses are running', async () => {
    const { ledger, north, takeOver } = await startTwoSites();
    loseForGood(ledger, north);
    const successor = await takeOver();

    await expect(takeOver({ directory: 'other' })).rejects.toThrow('does not seem to be lost');
    expect(await successor.pay(1)).toBe('settled');
  });
});

/**
 * Starts both sites, and cuts the north off. Only the shared witness has voted for a payment of 77 centavos to caio.
 * The north's new process does not know that vote, and will decide another entry in its place.
 */
async function startWithReplacedVote({ amount = 77, entriesPerCheckpoint = 3 } = {}) {
  let reachesOwnNodes = true;
  const twoSites = await startTwoSites(
    ({ isVote, node }) => (isVote && !reachesOwnNodes && LOST_NODES.includes(node) ? NEVER : undefined),
    entriesPerCheckpoint,
  );
  const { ledger, north } = twoSites;

  reachesOwnNodes = false;
  void north.pay(amount, { to: 'caio' });
  await waitFor(() =>
    expect(JSON.stringify(ledger.lattice.listValues('n5', /register/))).toMatch(/caio|request/),
  );
  north.kill();
  cutOffNorth(ledger);
  return { ...twoSites, north: await startServing(ledger, { site: 'north', nodes: NORTH_NODES }) };
}

/**
 * Starts both sites, with two processes of the north. The first process dies when only the shared witness has voted for
 * its grant of money to the south.
 */
async function startWithStalledGrant() {
  let isStalled = false;
  const { ledger, north, south, takeOver } = await startTwoSites(({ isVote, node }) =>
    isVote && isStalled && LOST_NODES.includes(node) ? NEVER : undefined,
  );
  const secondNorth = await startServing(ledger, { site: 'north', nodes: NORTH_NODES });
  await payCentavos(north, 3);
  isStalled = true;
  void south.pay(1_200);
  await waitFor(() =>
    expect(JSON.stringify(ledger.lattice.listValues('n5', /north.*register/))).toContain('grant'),
  );
  north.kill();
  return { ledger, secondNorth, south, takeOver };
}

/** Takes the north over on the spare nodes, which are cut off and lose their process before anybody sees the result. */
async function takeOverUnseen(
  { lattice }: Ledger,
  takeOver: (options: Partial<TakeoverCommand>) => Promise<LedgerProcess>,
): Promise<void> {
  const successor = await takeOver({
    directory: 'first',
    nodes: SPARE_NODES,
    beforeWrite: atStep('takes its first ballot', () => lattice.partition(SOUTH_NODES, SPARE_NODES)),
  });
  successor.kill();
}

/** Adds the west on the spare nodes. It draws money from both other sites, and pays 100 centavos. */
async function startThreeSites() {
  const twoSites = await startTwoSites();
  const { ledger, north, south } = twoSites;
  const west = await addWest(ledger, north);
  expect(await west.pay(100)).toBe('settled');
  await waitFor(() => expect(west.getState().channels).toMatchObject([{ credited: 1 }, { credited: 1 }]));
  await expectSound(ledger, [north, south, west], []);
  return { ...twoSites, west };
}

/** Cuts the north off together with the spare nodes, and adds the west on those nodes. */
async function addWestBehindCut(ledger: Ledger, north: LedgerProcess): Promise<LedgerProcess> {
  ledger.lattice.partition([...LOST_NODES, ...SPARE_NODES], SOUTH_NODES);
  return addWest(ledger, north);
}

async function addWest(ledger: Ledger, north: LedgerProcess): Promise<LedgerProcess> {
  const key = ledger.getDirectory('west').writeKey();
  await ledger.order(north, { type: 'add-site', name: 'west', public_key: key, witnesses: SPARE_NODES });
  return startServing(ledger, { site: 'west', nodes: SPARE_NODES });
}

/** The north's data centre goes on working, but nobody else can reach it. */
function cutOffNorth({ lattice }: Ledger): void {
  lattice.partition(LOST_NODES, SURVIVING_NODES);
}

function loseForGood({ lattice }: Ledger, north: LedgerProcess): void {
  north.kill();
  lattice.partition(SURVIVING_NODES);
}

/** Returns a `beforeWrite` function that performs the action once, when the command begins the step. */
function atStep(step: TakeoverStep, action: (command: LedgerProcess) => void) {
  let hasActed = false;
  return (write: Write, command: LedgerProcess): void => {
    if (hasActed || !TAKEOVER_STEPS[step](write)) return;
    hasActed = true;
    action(command);
  };
}

/** Runs two commands on different nodes, so that both propose their recovery at the same moment. */
async function raceTakeovers(takeOver: (options: Partial<TakeoverCommand>) => Promise<LedgerProcess>) {
  const firstProposal = Promise.withResolvers<LedgerProcess>();
  const secondProposal = Promise.withResolvers<void>();

  const firstCommand = takeOver({
    directory: 'first',
    nodes: SPARE_NODES,
    beforeWrite: async ({ isVote }, command) => {
      if (!isVote) return;
      firstProposal.resolve(command);
      await secondProposal.promise;
    },
  });
  const first = await firstProposal.promise;
  const secondCommand = takeOver({ beforeWrite: ({ isVote }) => isVote && secondProposal.resolve() });

  await Promise.allSettled([firstCommand, secondCommand]);
  return [first, await secondCommand] as const;
}

/** Pays until the site has so many checkpoints that it has removed this entry from the node. */
async function payUntilRemoved(ledger: Ledger, process: LedgerProcess, node: string, sequence: number) {
  const { site } = process.getState();
  await payCentavos(process, 18);
  await waitUntilDeadlinesPass(process);
  await payCentavos(process, 6);
  await waitFor(() => expect(listStoredSequences(ledger, node, site)).not.toContain(sequence));
}

/** Waits until the site may forget the payments before its last checkpoint. */
async function waitUntilDeadlinesPass(process: LedgerProcess): Promise<void> {
  const deadlines = process.getState().segments.map(({ deadline }) => deadline);
  await waitFor(() => expect(Date.now()).toBeGreaterThan(Math.max(...deadlines)));
}

/** Pays until the north's own nodes have a checkpoint that is later than its present entries. */
async function payUntilCheckpoint(ledger: Ledger, north: LedgerProcess): Promise<void> {
  await payCentavos(north, 3);
  const checkpointSequence = north.getState().tail.from - 1;
  await waitFor(() =>
    expect(listCheckpointNames(ledger, 'n1')).toEqual([expect.stringMatching(`/0+${checkpointSequence}/$`)]),
  );
}

/** Counts the requests that the south's nodes get in 30 s of virtual time. */
async function countIdleRequests({ lattice }: Ledger): Promise<number> {
  const spy = jest.spyOn(lattice, 'handleRequest');
  await sleep(30_000);
  const requests = spy.mock.calls.filter(([homeNode]) => SOUTH_NODES.includes(homeNode));
  spy.mockRestore();
  return requests.length;
}

function listCheckpointNames({ lattice }: Ledger, node: string) {
  return lattice.listValues(node, /^ledger\/north\/.*\/entry\/checkpoint$/);
}

/** Lists the numbers of the site's entries that the node has. */
function listStoredSequences({ lattice }: Ledger, node: string, site = 'north'): readonly number[] {
  const values = lattice.listValues(node, new RegExp(`^ledger/${site}/\\w+/(ring|entry)/`));
  const entries = values.flatMap((value) => SealedEntry.safeParse(value).data ?? []);
  return entries.map((entry) => parseEntryHeader(entry).sequence);
}
