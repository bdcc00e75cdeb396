// Creates and lists the rows of one Directus collection. The title of a row is the id of the item.
import { randomUUID } from 'node:crypto';

const headers = { authorization: 'Bearer example-token', 'content-type': 'application/json' };

export const workloads = {
  notes: {
    clients: 2,
    every: '300ms',
    submit({ url, id }) {
      return fetch(`${url}/items/notes`, { method: 'POST', headers, body: JSON.stringify({ title: id }) });
    },

    async list({ url }) {
      // The filter matches every row. Its random value is part of the cache key, so Redis never has the response.
      const query = `fields=title&limit=-1&filter[title][_neq]=${randomUUID()}`;
      const response = await fetch(`${url}/items/notes?${query}`, { headers });
      if (!response.ok) throw new Error(`Listing the notes failed with status ${response.status}.`);

      const { data: notes } = await response.json();
      return notes.map((note) => note.title);
    },
  },
};
