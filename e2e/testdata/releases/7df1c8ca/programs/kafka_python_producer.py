"""A kafka-python producer that prints the result of each record. Its arguments are a broker and a topic."""

import signal
import sys
import threading

from kafka import KafkaProducer
from kafka.errors import KafkaError

stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())
producer = KafkaProducer(bootstrap_servers=sys.argv[1], acks="all", retries=100)
lost: int = 0
while not stopped.wait(0.2):
    try:
        print("sent offset", producer.send(sys.argv[2], b"order").get(timeout=60).offset)
    except KafkaError as error:
        lost += 1
        print("lost a record:", error)
producer.close()
print(lost, "records were lost")
