import { disk } from '../config/exposure.ts';
import { inspectConfig } from '../config.ts';

/** The value that a node started here would use. @returns null when it is not set, or is not a string */
export function settingOf(name: `AETHEL_${string}`): string | null {
  const { settings } = inspectConfig(process.env, disk);
  const value = settings.find((setting) => setting.name === name)?.value;
  return typeof value === 'string' ? value : null;
}
