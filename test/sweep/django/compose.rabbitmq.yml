# RabbitMQ in place of Redis.
services:
  api: { environment: { BROKER_URL: 'amqp://guest:guest@broker:5672//' } }
  worker: { environment: { BROKER_URL: 'amqp://guest:guest@broker:5672//' } }
  broker:
    image: django-shop-rabbitmq
    hostname: broker
    command: rabbitmq-server
    volumes: ['rabbitmq:/var/lib/rabbitmq']
    healthcheck: { test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/5672'], start_period: 400s }
volumes: { rabbitmq: {} }
