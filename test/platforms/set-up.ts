/** Runs once before those tests of this folder that need no Docker engine (jest's globalSetup). */
import { makeDirectoryOfRun } from '../../chaos/test/support/directory.ts';

export default function setUp(): void {
  makeDirectoryOfRun();
}
