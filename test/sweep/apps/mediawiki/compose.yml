# MediaWiki with MariaDB, after the sample of the official MediaWiki image. install.sh writes the settings.
services:
  mediawiki:
    image: sweep-apps/mediawiki
    pull_policy: never
    restart: always
    ports: ['127.0.0.1:8080:80']
    volumes: ['images:/var/lib/mediawiki/images']
    depends_on: [db]
  db:
    image: sweep-apps/mediawiki-db
    pull_policy: never
    restart: always
    volumes: ['db:/var/lib/mysql']
volumes: { images: {}, db: {} }
