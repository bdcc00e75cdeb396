/**
 * A stand-in for better-sqlite3 on top of Node's built-in SQLite. The real package needs an install script, which we do
 * not run: it downloads a binary or compiles for minutes. Both call the same C library synchronously.
 *
 * Implements only what @canvas-js/modeldb-sqlite uses. Import this file before that package.
 */
import { registerHooks } from 'node:module';
import { DatabaseSync } from 'node:sqlite';

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === 'better-sqlite3'
      ? { url: import.meta.url, format: 'module', shortCircuit: true }
      : next(specifier, context),
});

export default class Database {
  #database;
  #statements = new Map();

  constructor(path) {
    this.memory = path === ':memory:';
    this.#database = new DatabaseSync(path);
  }

  exec(sql) {
    this.#database.exec(sql);
  }

  /** Cached, because the caller prepares some statements on every call. */
  prepare(sql) {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#database.prepare(sql);
      statement.setAllowUnknownNamedParameters(true);
      this.#statements.set(sql, statement);
    }
    return statement;
  }

  transaction(run) {
    return (...args) => {
      this.#database.exec('BEGIN');
      try {
        const result = run(...args);
        this.#database.exec('COMMIT');
        return result;
      } catch (error) {
        this.#database.exec('ROLLBACK');
        throw error;
      }
    };
  }

  close() {
    this.#database.close();
  }
}
