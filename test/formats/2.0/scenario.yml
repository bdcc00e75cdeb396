name: every-verb
hypothesis: Each verb, selector and default keeps its meaning.
seed: 7
clients: { facts: { writeEveryMs: 100, readEveryMs: 50 }, scriptEveryMs: 300, bulk: { everyMs: 1000, size: 10 } }
status-every: 200ms
steps:
  - { kill: one }
  - { stop: all, after: 500ms, for: 1m }
  - { crash: node2 }
  - { freeze: [first, second], how: sigstop, for: 1500 }
  - { cpu-hog: third, hogs: 2, at: 1s, times: 2, every: 10s }
  - { restart: each, how: sigterm }
  - { restart-elsewhere: others }
  - { power-loss: majority }
  - { power-loss: minority }
  - { disk-full: leader }
  - { disk-full: follower }
  - { dns: first }
  - { isolate: first }
  - { isolate: first, direction: in, ports: [p2p], how: reset }
  - { isolate: first, direction: out }
  - { bridge: second }
  - { halves: all }
  - { ring: all }
  - { mesh: all, ports: [http] }
  - { loss: first }
  - { loss: first, percent: 5, ports: [p2p] }
  - { latency: first }
  - { latency: first, by: 1s, jitter: 20ms }
  - { clock: first, jumpMs: -5000, driftPpm: 100 }
  - { corrupt: first, file: store/data.mdb, how: flipped, seed: 3 }
  - { backup: first }
  - { wipe: first }
  - { restore: first }
  - { p2p-port-taken: first }
  - { upgrade: all, from: 'node:old', image: 'node:new' }
  - { liar: all, lies: [covers], eachMs: 1000 }
  - { new-key: all }
  - { scale: all, to: 6 }
  - { force: first, mode: HTTP }
  - { intrude: first }
  - { kill-ledger: first }
claims: { recovery: 3s, ledger: true, no-failed-writes: true }
except: { availability: All nodes stop. }
