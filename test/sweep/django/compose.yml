x-app: &app
  working_dir: /app
  image: django-shop-python
  env_file: env.example
  environment:
    REQUESTS_CA_BUNDLE: /certs/ca.pem
    DJANGO_SETTINGS_MODULE: shop.settings
    C_FORCE_ROOT: '1'
    SOUND: '${SOUND:-}'
  volumes: ['./app:/app', './certs/ca.pem:/certs/ca.pem:ro']

services:
  migrate:
    <<: *app
    command: python manage.py migrate
    depends_on:
      db: { condition: service_healthy }
  api:
    <<: *app
    command: python -m gunicorn shop.wsgi --bind 0.0.0.0:8000 --workers 2 --threads 4
    restart: unless-stopped
    ports: ['21000:8000']
    depends_on: &ready
      migrate: { condition: service_completed_successfully }
      broker: { condition: service_healthy }
      payments: { condition: service_started }
      mail: { condition: service_started }
  worker:
    <<: *app
    command: python -m celery -A shop worker --concurrency 2 --loglevel info
    restart: unless-stopped
    depends_on: *ready
  db:
    image: django-shop-postgres
    env_file: env.example
    volumes: ['db:/var/lib/postgresql/data']
    healthcheck: { test: 'pg_isready -h 127.0.0.1 -U shop', start_period: 60s, start_interval: 1s }
  broker:
    image: django-shop-python
    command: redis-server --appendonly yes --dir /data --protected-mode no
    volumes: ['broker:/data']
    healthcheck: { test: redis-cli ping, start_period: 60s, start_interval: 1s }
  mail: # like Mailpit
    image: django-shop-python
    command: python /mocks/mail.py
    volumes: ['./mocks:/mocks:ro']
    ports: ['21025:8025']
  payments: # a mock of the provider
    image: django-shop-python
    command: python /mocks/payments.py
    volumes: ['./mocks:/mocks:ro', './certs:/certs:ro']
    ports: ['21080:8080']
    networks: { default: { aliases: [api.payments.example] } }

volumes: { db: {}, broker: {} }
