/** A container that is paused in the middle of a health check can still be resumed. */
import { connectEngine, pauseContainer } from '../../backends/docker/engine.ts';
import { ensureFaultsImage, FAULTS_IMAGE } from '../../backends/docker/image.ts';
import { resumeContainer } from '../../backends/docker/resume.ts';
import { createRunId } from '../../core/run/run-directory.ts';
import { docker } from '../support/docker.ts';

/** Without the workaround, Docker 26.1 got stuck within the first few pauses. */
const PAUSE_COUNT = 25;

it('resumes a container whose health check runs all the time', async () => {
  const engine = await connectEngine();
  await ensureFaultsImage(engine, console.log, undefined);
  const healthCheck = ['--health-cmd', 'true', '--health-interval', '20ms'];
  const id = await docker(['run', '-d', '--network', 'none', ...healthCheck, FAULTS_IMAGE, 'sleep', '600']);

  try {
    for (let count = 0; count < PAUSE_COUNT; count += 1) {
      await pauseContainer(engine.container.getById(id));
      await resumeContainer(engine, createRunId(), id);
      expect(await docker(['inspect', '--format', '{{.State.Status}}', id])).toBe('running');
    }
  } finally {
    await docker(['rm', '--force', id]);
  }
});
