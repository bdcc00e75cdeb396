#!/usr/bin/env python3
"""A second implementation of docs/reference/protocol.md, as far as somebody needs it who trusts nobody: it reads records, seals,
commits, groups of messages and proofs, and checks them against the vectors beside it.

Needs Python 3.9 and `cryptography` (Debian: python3-cryptography). Prints what it checked. Exits 1 at the first vector
that it does not agree with.
"""
import base64
import json
import re
import sys
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

STAMP_AT = 1 + 1 + 32 + 8
ANYBODY = bytes(32)
PRIME = 2**255 - 19
BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'


class Refused(Exception):
    """What was read is not what an honest author or node makes."""


def require(condition, why):
    if not condition:
        raise Refused(why)


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def bytes(self, count):
        require(self.at + count <= len(self.data), 'the end is missing')
        self.at += count
        return self.data[self.at - count : self.at]

    def number(self, width):
        return int.from_bytes(self.bytes(width), 'big')

    def varint(self):
        value = shift = 0
        while True:
            byte = self.number(1)
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                require(byte > 0 or shift == 0, 'a varint that is too long')
                return value
            shift += 7

    def block(self):
        return self.bytes(self.varint())

    def rest(self):
        return self.bytes(len(self.data) - self.at)


# ── records and commits ──────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True)
class Record:
    author: bytes
    sequence: int
    stamp: 'tuple[int, int]'
    key: str
    context: 'list[tuple[bytes, int, int]]'
    value: 'str | None'
    expires_at: 'int | None'
    body: bytes
    seal: bytes

    @property
    def id(self):
        return sha256(b'aethel/id/v1\0' + self.body).digest()

    @property
    def rank(self):
        """The greatest record wins a conflict."""
        is_expiry = self.value is None and self.stamp[1] == 0xFFFF
        return not is_expiry, self.stamp, self.author, self.id

    def covers(self, other):
        is_named = any(author == other.author and after < other.sequence <= last for author, last, after in self.context)
        until = next((last for author, last, _ in self.context if author == ANYBODY), -1)
        return (is_named or until >= other.stamp[0]) and self.stamp > other.stamp


def read_record(data):
    reader = Reader(data)
    require(reader.number(1) == 2, 'another version')
    flags = reader.number(1)
    require(flags <= 2, 'unknown flags')
    author, sequence = reader.bytes(32), reader.number(8)
    stamp = reader.number(6), reader.number(2)
    key = reader.bytes(reader.number(2)).decode()
    context = [(reader.bytes(32), reader.number(8), reader.number(8)) for _ in range(reader.number(2))]
    value = reader.bytes(reader.number(4)).decode()
    expires_at = reader.number(6) if flags == 2 else None
    body = data[: reader.at]
    return Record(author, sequence, stamp, key, context, None if flags == 1 else value, expires_at, body, reader.rest())


@dataclass(frozen=True)
class Statement:
    """What an author signs for a commit."""

    author: bytes
    first: int
    leaves: int
    previous: bytes
    root: bytes

    @property
    def bytes(self):
        numbers = self.first.to_bytes(8, 'big') + self.leaves.to_bytes(2, 'big')
        return b'aethel/commit/v1\0' + self.author + numbers + self.previous + self.root

    @property
    def hash(self):
        return sha256(b'\0' + self.bytes).digest()


def leaf_hash(record_id):
    return sha256(b'\0' + record_id).digest()


def node_hash(left, right):
    return sha256(b'\1' + left + right).digest()


def verify_record(record):
    """Returns the statement of the record's commit."""
    seal = Reader(record.seal)
    leaves, index, previous, signature = seal.number(2), seal.number(2), seal.bytes(32), seal.bytes(64)
    require(1 <= leaves <= 512 and index < leaves and index < record.sequence, 'no such place in a commit')
    require(record.sequence - index + leaves <= 2**53, 'a commit that ends after sequence 2^53-1')
    root, width, at = leaf_hash(record.id), leaves, index
    while width > 1:
        if at ^ 1 < width:
            other = seal.bytes(32)
            root = node_hash(other, root) if at & 1 else node_hash(root, other)
        width, at = (width + 1) // 2, at // 2
    require(seal.rest() == b'', 'a path that is too long')
    statement = Statement(record.author, record.sequence - index, leaves, previous, root)
    verify(record.author, signature, statement.bytes)
    return statement


def verify(public_key, signature, message):
    require(not is_weak(public_key) and not is_weak(signature[:32]), 'a point that libsodium refuses')
    try:
        Ed25519PublicKey.from_public_bytes(public_key).verify(signature, message)
    except InvalidSignature:
        raise Refused('not signed by its author') from None


def is_weak(point):
    """Whether it is not canonical, or has the order 1, 2, 4 or 8. OpenSSL lets anybody sign for such a key."""
    y = int.from_bytes(point, 'little') % 2**255
    return y <= 1 or y >= PRIME - 1 or (121665 * y**4 - 121666 * (2 * y**2 - 1)) % PRIME == 0


def verify_log(statements):
    """That these are commits of one author, in order and with none left out."""
    for before, statement in zip(statements, statements[1:]):
        require(statement.author == before.author, 'another author')
        require(statement.previous == before.hash, 'a commit is missing, or in another place')
        require(statement.first >= before.first + before.leaves, 'a sequence was used twice')


def is_equivocation(one, other):
    """Whether two signed statements prove that their author told two stories."""
    overlap = one.first < other.first + other.leaves and other.first < one.first + one.leaves
    return one.author == other.author and overlap and one != other


# ── records in messages ──────────────────────────────────────────────────────────────────────────────────────────────


def read_records(reader):
    """Returns the canonical bytes of each record."""
    count, records = reader.varint(), []
    while len(records) < count:
        records += read_group(reader, reader.varint())
    return records


def read_group(reader, leaves):
    author, first, previous, signature = reader.bytes(32), reader.varint(), reader.bytes(32), reader.bytes(64)
    bodies, index = {}, -1
    for _ in range(reader.varint() + 1):
        index += reader.varint() + 1
        flags = reader.bytes(1)
        bodies[index] = b'\2' + flags + author + (first + index).to_bytes(8, 'big') + reader.block()
    level = {at: leaf_hash(sha256(b'aethel/id/v1\0' + body).digest()) for at, body in bodies.items()}
    levels, width = [], leaves
    while width > 1:
        above = {}
        for parent in sorted({at // 2 for at in level}):
            pair = [at for at in (2 * parent, 2 * parent + 1) if at < width]
            for at in pair:
                if at not in level:
                    level[at] = reader.bytes(32)
            above[parent] = node_hash(level[pair[0]], level[pair[1]]) if len(pair) == 2 else level[pair[0]]
        levels.append((width, level))
        level, width = above, (width + 1) // 2
    return [body + seal_of(at, leaves, previous, signature, levels) for at, body in bodies.items()]


def seal_of(index, leaves, previous, signature, levels):
    path = b''.join(
        level[index >> depth ^ 1] for depth, (width, level) in enumerate(levels) if index >> depth ^ 1 < width
    )
    return leaves.to_bytes(2, 'big') + index.to_bytes(2, 'big') + previous + signature + path


# ── acknowledgements ─────────────────────────────────────────────────────────────────────────────────────────────────


def verify_acknowledgement(member, ids, signature):
    """That this member signed that it has these records on disk."""
    key = public_key_of(member)
    verify(key, signature, b'aethel/ack/v1\0' + key + b''.join(ids))


# ── proofs ───────────────────────────────────────────────────────────────────────────────────────────────────────────


def verify_proof(document, signer):
    """Returns the value that the signed root has under the key; None for a tombstone or a key that is not there."""
    root, peer_id, key = document['root'], document['peer_id'], document['key']
    require(peer_id == signer, 'signed by another node')
    text = f'aethel/state/v1\n{root}\n{document["timestamp"]}\n{peer_id}'
    verify(public_key_of(peer_id), base64.b64decode(document['signature']), text.encode())

    path = sha256(b'aethel/path/v1\0' + key.encode()).hexdigest()
    siblings, entries = document['path']['siblings'], document['path']['entries']
    require(all(entry['path'].startswith(path[: len(siblings)]) for entry in entries), 'another bucket')
    paths = [entry['path'] for entry in entries]
    require(paths == sorted(set(paths)) and len(paths) <= 16, 'a bucket that no trie has')
    require(len(siblings) <= 64 and all(len(level) == 15 for level in siblings), 'a level that no trie has')
    bucket = b'\0'
    for entry in entries:
        bucket += digest_of(entry['path']) + len(entry['ids']).to_bytes(2, 'big')
        bucket += b''.join(map(digest_of, entry['ids']))
    digest = sha256(bucket).digest()
    for depth in reversed(range(len(siblings))):
        children = [digest_of(sibling) for sibling in siblings[depth]]
        children.insert(int(path[depth], 16), digest)
        digest = sha256(b'\1' + b''.join(children)).digest()
    require(digest.hex() == root, 'a path to another root')

    records = [read_record(base64.b64decode(record)) for record in document['records']]
    for record in records:
        verify_record(record)
        require(record.key == key, 'a record of another key')
    live = next((entry['ids'] for entry in entries if entry['path'] == path), [])
    require(sorted(record.id.hex() for record in records) == live, 'other records than the root has')
    values = [record for record in records if record.value is not None]
    require(not any(one.covers(value) for one in records for value in values), 'a value that was replaced')
    require(all(one.rank > other.rank for one, other in zip(records, records[1:])), 'records in another order')
    return records[0].value if records else None


def digest_of(text):
    require(re.fullmatch('[0-9a-f]{64}', text), 'not 64 lower-case hex digits')
    return bytes.fromhex(text)


def public_key_of(peer_id):
    number = 0
    for character in peer_id:
        number = number * 58 + BASE58.index(character)
    name = number.to_bytes(38, 'big')
    require(name[:6] == bytes.fromhex('002408011220'), 'no Ed25519 peer id')
    return name[6:]


# ── signed notes ─────────────────────────────────────────────────────────────────────────────────────────────────────


def open_note(note):
    """Returns the node that signed it, and its lines."""
    text, signature_line = note.rsplit('\n\n', 1)
    text += '\n'
    name, peer_id = text.split('\n')[0], text.split('\n')[0].split('/')[3]
    key = public_key_of(peer_id)
    dash, signed_by, signature = signature_line.rstrip('\n').split(' ')
    signature = base64.b64decode(signature)
    key_hash = sha256(name.encode() + b'\n\1' + key).digest()[:4]
    require((dash, signed_by, signature[:4]) == ('\u2014', name, key_hash), 'another key')
    verify(key, signature[4:], text.encode())
    return peer_id, text.split('\n')


def read_note(note):
    """Returns the node, and the last sequence and hash of its log; None when the note does not tell them."""
    peer_id, lines = open_note(note)
    log = [line.split(' ')[1:] for line in lines if line.startswith('log ')]
    return peer_id, (int(log[0][0]), base64.b64decode(log[0][1])) if log else None


def read_checkpoint(note):
    """Returns the name, size and root of a log."""
    _, (origin, size, root, _) = open_note(note)
    return origin, int(size), base64.b64decode(root)


def climb(node, last, start, proof):
    """The walk of RFC 9162, 2.1.3.2 and 2.1.4.2. Returns the root over the left siblings, and that over all."""
    left = whole = start
    for sibling in proof:
        require(last > 0, 'a proof that is too long')
        if node & 1 or node == last:
            left, whole = node_hash(sibling, left), node_hash(sibling, whole)
            while node and not node & 1:
                node, last = node >> 1, last >> 1
        else:
            whole = node_hash(whole, sibling)
        node, last = node >> 1, last >> 1
    require(last == 0, 'a proof that is too short')
    return left, whole


def verify_inclusion(leaf, index, proof, checkpoint):
    _, size, root = read_checkpoint(checkpoint)
    require(index < size and climb(index, size - 1, leaf, proof)[1] == root, 'a commit that the log does not have')


def verify_consistency(older, newer, proof):
    (origin, old_size, old_root), (new_origin, size, root) = read_checkpoint(older), read_checkpoint(newer)
    require(origin == new_origin and old_size < size and proof, 'no earlier checkpoint of this log')
    start, *rest = proof if old_size & (old_size - 1) else [old_root, *proof]
    node, last = old_size - 1, size - 1
    while node & 1:
        node, last = node >> 1, last >> 1
    require(climb(node, last, start, rest) == (old_root, root), 'a log that was rewritten')


# ── the vectors ──────────────────────────────────────────────────────────────────────────────────────────────────────


def vectors(name):
    return json.loads((Path(__file__).parent / name).read_text())


def check_records():
    for vector in vectors('record-v2.json'):
        record = read_record(bytes.fromhex(vector['bytes']))
        require(record.id.hex() == vector['id'], 'another id')
        verify_record(record)
    expect_refusal(lambda: verify(b'\1' + bytes(31), b'\1' + bytes(63), b'anything'), 'a key of small order')


def check_commits():
    log = []
    for vector in vectors('commit-v1.json'):
        records = [bytes.fromhex(record) for record in vector['records']]
        statements = {verify_record(read_record(record)) for record in records}
        require([one.bytes.hex() for one in statements] == [vector['statement']], 'another statement')
        log += statements
        require(log[-1].hash.hex() == vector['hash'], 'another hash')
        for message in vector['messages']:
            read = read_records(Reader(bytes.fromhex(message['bytes'])))
            require(read == [records[index] for index in message['records']], 'other records in a message')
    record = read_record(records[0])
    seals = {'a forged path': record.seal[:-32] + bytes(32), 'a wrong count': bytes([0, 15]) + record.seal[2:]}
    for what, seal in seals.items():
        expect_refusal(lambda: verify_record(read_record(record.body + seal)), what)
    verify_log(log)
    expect_refusal(lambda: verify_log([log[0], log[2]]), 'a withheld commit')
    expect_refusal(lambda: verify_log([log[1], log[0]]), 'commits in another order')
    other = Statement(log[1].author, log[1].first + 1, 1, log[1].previous, log[1].root)
    require(is_equivocation(log[1], other) and not is_equivocation(log[0], log[1]), 'equivocation')


def check_acknowledgements():
    for vector in vectors('ack-v1.json'):
        ids, signature = [bytes.fromhex(one) for one in vector['records']], bytes.fromhex(vector['signature'])
        verify_acknowledgement(vector['member'], ids, signature)
        expect_refusal(lambda: verify_acknowledgement(vector['member'], ids[1:], signature), 'another acknowledgement')


def check_notes():
    note_vectors = vectors('note-v1.json')
    (_, silent), (node, one), (_, other) = map(read_note, note_vectors['notes'])
    require(silent is None and one[0] == other[0] and one[1] != other[1], 'no contradiction')
    statement = verify_record(read_record(bytes.fromhex(note_vectors['records'][0])))
    require(statement.author == public_key_of(node) and statement.hash == one[1], 'another commit')
    forged = note_vectors['notes'][1].replace('time 1', 'time 2')
    expect_refusal(lambda: read_note(forged), 'a forged note')


def check_logs():
    log = vectors('log-v1.json')
    hashes = lambda texts: [base64.b64decode(text) for text in texts]
    leaves, newest = [sha256(b'\0' + bytes.fromhex(one)).digest() for one in log['statements']], log['checkpoints'][-1]
    for index, proof in enumerate(map(hashes, log['inclusions'])):
        verify_inclusion(leaves[index], index, proof, newest)
        expect_refusal(lambda: verify_inclusion(leaves[index - 1], index, proof, newest), 'another commit')
    for older, proof in zip(log['checkpoints'], map(hashes, log['consistencies'])):
        verify_consistency(older, newest, proof)
        expect_refusal(lambda: verify_consistency(older, newest, [leaves[0], *proof[1:]]), 'a forged proof')


def check_proofs():
    proofs = vectors('proof-v1.json')
    for vector in proofs['valid']:
        require(verify_proof(vector['document'], proofs['peer_id']) == vector['value'], 'another value')
    for vector in proofs['invalid']:
        expect_refusal(lambda: verify_proof(vector['document'], proofs['peer_id']), vector['name'])


def expect_refusal(check, what):
    try:
        check()
    except Refused:
        return
    raise Refused(f'{what} goes unnoticed')


if __name__ == '__main__':
    checks = {
        'records': check_records,
        'commits': check_commits,
        'acknowledgements': check_acknowledgements,
        'proofs': check_proofs,
        'notes': check_notes,
        'logs': check_logs,
    }
    for what, check in checks.items():
        try:
            check()
        except Refused as refused:
            sys.exit(f'{what}: {refused}')
        print(f'{what}: as in the vectors')
