/** Runs once before the tests of this package alone (jest's globalSetup). */
import { makeDirectoryOfRun } from './directory.ts';

export default function setUp(): void {
  makeDirectoryOfRun();
}
