/** Reads a target together with its compose files and images, which rule out some faults. It starts nothing. */
import { connectEngine } from '../backends/docker/engine.ts';
import { newRunId } from '../core/run/run-directory.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import type { Target } from '../core/target.ts';
import { lacksInImage, lacksInProject } from './abilities.ts';
import type { Lacks } from './abilities.ts';
import { targetOf } from './open.ts';
import { builtImageOf, readProject } from './project.ts';
import { refuseUnfit } from './refusals.ts';
import { environmentOf, readDescription } from './target.ts';
import type { Description } from './target.ts';

/** As `readTarget`, with `readChecked`. @throws BadFileError */
export async function readCheckedTarget(file: string): Promise<Target> {
  return isTargetModule(file) ? importTarget(file) : targetOf(await readChecked(file));
}

/** @throws BadFileError */
export async function readChecked(file: string): Promise<Description> {
  const description = await readDescription(file);
  const env = environmentOf(description, { ...description.variables, secret: 'secret' });
  const project = await readProject(description, 'check', { env });
  await refuseUnfit(project, description);
  const engine = await connectEngine().catch(() => null);
  const lacks: Record<string, Lacks> = {};
  for (const name of Object.keys(description.services)) {
    const { image = '', build } = project.services[name] ?? {};
    const own = build === undefined ? image : builtImageOf(description, name);
    lacks[name] = {
      ...(engine && (await lacksInImage(engine, own, newRunId()))),
      ...lacksInProject(name, project),
    };
  }
  return { ...description, project, lacks };
}
