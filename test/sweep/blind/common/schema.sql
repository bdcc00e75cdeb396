-- Loaded at image build time. Every project has its own copy of the database and uses its own tables.
CREATE TABLE orders (id text PRIMARY KEY, total int);
CREATE TABLE charges (key text PRIMARY KEY, order_id text NOT NULL);
CREATE TABLE outbox (
  seq bigserial PRIMARY KEY, id text UNIQUE NOT NULL, sent boolean NOT NULL DEFAULT false,
  created timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON outbox (seq) WHERE NOT sent;
CREATE TABLE relay (position bigint NOT NULL);
INSERT INTO relay VALUES (0);
CREATE TABLE jobs (id text PRIMARY KEY, state text NOT NULL DEFAULT 'queued', claimed timestamptz);
CREATE INDEX ON jobs (state) WHERE state <> 'done';
CREATE TABLE results (id text NOT NULL);
CREATE INDEX ON results (id);
CREATE TABLE settings (name text PRIMARY KEY, value text NOT NULL);
INSERT INTO settings VALUES ('locale', 'en'), ('title', 'Home');
CREATE TABLE tiles (name text PRIMARY KEY);
INSERT INTO tiles VALUES ('weather'), ('calendar');
