/**
 * `npm run test:system -- test/swarm`: compose/stack.yml on a Swarm of three engines, in a network that has no way out.
 * The engine of this machine only builds and exports the image. Needs root, dockerd, iproute2 and iptables.
 *
 * OLD_IMAGE names the image before the update. By default that is the image of this source under another name.
 */
import path from 'node:path';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { ensureNodeImage, NODE_IMAGE } from '../../gate/cluster/containers/image.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { useSandbox } from '../support/sandbox.ts';

const play = useSandbox({
  async prepare(directory) {
    const images = [process.env['OLD_IMAGE'] ?? NODE_IMAGE, NODE_IMAGE];
    await ensureNodeImage(await connectEngine(), () => undefined, new AbortController().signal);
    await docker(['save', '--output', path.join(directory, 'images.tar'), ...images]);
    return ['--net', process.execPath, path.join(import.meta.dirname, 'inside.ts'), directory, ...images];
  },
  // Version 2 has one tree, version 1 has one for each controller.
  cgroups: 'echo /sys/fs/cgroup/{,*/}$(basename $1)',
});

describe('the stack keeps every acknowledged write', () => {
  it.each([
    ['deploy', 'three nodes find each other, one on each machine, and guard their secrets'],
    ['cut', 'an isolated machine acknowledges no quorum, and the others acknowledge every write'],
    ['reboot', 'a machine that dies comes back as the same member'],
    ['update', 'a new image interrupts one machine at a time'],
    ['rollback', 'a version that cannot start interrupts one machine only'],
    ['scale', 'going from 3 to 7 to 5 nodes restarts none'],
    ['drain', 'a task that moves fetches the data, and one that waits finds its state'],
    ['kill', 'both members of a dead machine come back'],
  ])('%s: %s', (step) => play(step));
});
