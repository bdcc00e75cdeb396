/** Another version to upgrade to: the image under test with one more label. Call it in a `describe`. */
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { ensureNodeImage, NODE_IMAGE } from '../../gate/cluster/containers/image.ts';
import { NEXT_IMAGE } from '../../gate/faults/upgrade.ts';
import { docker } from '../secondday/docker.ts';

export function useNextImage(): void {
  beforeAll(async () => {
    await ensureNodeImage(await connectEngine(), console.log, undefined);
    const draft = await docker(['create', NODE_IMAGE]);
    try {
      await docker(['commit', '--change', 'LABEL aethel.lab.next=1', draft, NEXT_IMAGE]);
    } finally {
      await docker(['rm', '--volumes', draft]);
    }
  });
  afterAll(() => docker(['rmi', '--force', NEXT_IMAGE]));
}
