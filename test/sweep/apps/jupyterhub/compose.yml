# JupyterHub with PostgreSQL. The hub starts its proxy in the same container. The settings are in jupyterhub_config.py.
services:
  jupyterhub:
    image: sweep-apps/jupyterhub
    pull_policy: never
    restart: always
    ports: ['127.0.0.1:8000:8000']
    environment:
      DATABASE_URL: postgresql://jupyterhub:example-password@db:5432/jupyterhub?sslmode=disable
    volumes: ['hub:/srv/jupyterhub']
    depends_on: [db]
  db:
    image: sweep-apps/jupyterhub-db
    pull_policy: never
    restart: always
    volumes: ['db:/var/lib/postgresql/data']
volumes: { hub: {}, db: {} }
