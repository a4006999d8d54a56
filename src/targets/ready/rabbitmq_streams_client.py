"""A client that treats a RabbitMQ stream as a set, over AMQP 0-9-1."""

import os
import sys

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError

from skeleton.faultbench_client import StoreError, serve

STREAM = "bench"
PREFETCH_MESSAGES = 1000


class Stream:
    def __init__(self, host, port, confirms):
        self.connection = pika.BlockingConnection(pika.ConnectionParameters(host, int(port)))
        self.channel = self.connection.channel()
        self.channel.queue_declare(STREAM, durable=True, arguments={"x-queue-type": "stream"})
        if confirms == "on":
            self.channel.confirm_delivery()

    def close(self):
        self.connection.close()

    def add(self, element):
        self.channel.basic_publish("", STREAM, str(element), mandatory=True)

    def read(self):
        """A stream has no end, so a read publishes a marker and consumes up to that marker."""
        marker = f"marker {os.urandom(8).hex()}"
        self.add(marker)
        # Delivery is at least once: the server may store a message again after a failover.
        elements = set()
        with self.connection.channel() as channel:
            channel.basic_qos(prefetch_count=PREFETCH_MESSAGES)
            for message, _, body in channel.consume(STREAM, arguments={"x-stream-offset": "first"}):
                if body.decode() == marker:
                    return sorted(elements)
                if not body.startswith(b"marker"):
                    elements.add(int(body))
                if message.delivery_tag % (PREFETCH_MESSAGES // 2) == 0:
                    channel.basic_ack(message.delivery_tag, multiple=True)
        raise StoreError("the server cancelled the consumer")


serve(lambda: Stream(*sys.argv[1:]), errors=[AMQPError, AMQPConnectorException])
