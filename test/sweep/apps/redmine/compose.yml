# Redmine with MariaDB, after the sample of the official Redmine image.
services:
  redmine:
    image: sweep-apps/redmine
    pull_policy: never
    restart: always
    ports: ['127.0.0.1:3000:3000']
    environment:
      REDMINE_DB_MYSQL: db
      REDMINE_DB_PASSWORD: example-password
      SECRET_KEY_BASE: example-secret
    volumes: ['files:/var/lib/redmine/default/files']
    depends_on: [db]
  db:
    image: sweep-apps/redmine-db
    pull_policy: never
    restart: always
    volumes: ['db:/var/lib/mysql']
volumes: { files: {}, db: {} }
