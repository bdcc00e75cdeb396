# Gitea with PostgreSQL, after the sample in Gitea's "Installation with Docker". The settings are in app.ini.
services:
  gitea:
    image: sweep-apps/gitea
    pull_policy: never
    restart: always
    ports: ['127.0.0.1:3000:3000']
    volumes: ['gitea:/data']
    depends_on: [db]
  db:
    image: sweep-apps/gitea-db
    pull_policy: never
    restart: always
    volumes: ['db:/var/lib/postgresql/data']
volumes: { gitea: {}, db: {} }
