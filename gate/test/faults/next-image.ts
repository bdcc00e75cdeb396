/** Another version to upgrade to: the image under test with one more label. Call it in a `describe`. */
import { connectEngine } from '../../../chaos/backends/docker/engine.ts';
import { ensureNodeImage, NODE_IMAGE } from '../../cluster/containers/image.ts';
import { NEXT_IMAGE } from '../../faults/upgrade.ts';
import { docker } from '../../../chaos/test/support/docker.ts';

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
