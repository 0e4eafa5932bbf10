"""Runs applications of librdkafka, one thread each. doc.go describes the input and the events."""

from __future__ import annotations

import os
import re
import resource
import sys
import threading
import time
import traceback
from typing import Any
from urllib.parse import unquote_plus

import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

PAUSE = 1.0
POLL = 0.1
DENIED = (KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.GROUP_AUTHORIZATION_FAILED, KafkaError.CLUSTER_AUTHORIZATION_FAILED)

# poll() does not show an empty fetch response, and the statistics do not tell it from one with an error. The debug log does.
REQUEST = re.compile(r"(.*): Fetch topic \S+ \[(\d+)\] at offset (\d+)")
RESPONSE = re.compile(r'(.*): Topic \S+ \[(\d+)\] MessageSet size -?\d+, error "([^"]*)"')


def emit(*words: object) -> None:
    line = "\t".join(["@"] + [re.sub(r"[\t\r\n]", " ", str(word))[:500] for word in words]) + "\n"
    os.write(1, line.encode(errors="replace"))


def describe(error: KafkaError) -> str:
    return f"{error.name()}: {error.str()}"


class Group:
    """What the applications have in common."""

    def __init__(self, properties: dict[str, str], words: list[str]) -> None:
        self.properties = properties
        self.consumes = words[1] == "consumer"
        self.topic = words[2]
        self.partitions, self.every = int(words[3]), int(words[4])
        self.value = os.urandom(int(words[5]))
        self.ignored: list[str] = []

    def check(self) -> None:
        """Checks the properties with a client that has no broker to connect to."""
        try:
            client = (Consumer if self.consumes else Producer)({**self.properties, "logger": self})
            client.poll(0)
            if self.consumes:
                client.close()
        except KafkaException as e:
            self.ignored.append(e.args[0].str())
        except (TypeError, ValueError) as e:
            self.ignored.append(str(e))
        if self.ignored:
            emit("rejected", self.ignored[0])
        else:
            emit("ready", f"librdkafka {confluent_kafka.libversion()[0]} (confluent-kafka {confluent_kafka.__version__})")

    def log(self, _level: int, _format: str, facility: str, _client: str, text: str) -> None:
        if facility == "CONFWARN" and "ignored" in text:
            self.ignored.append(text.split("]: ", 1)[-1])


class App:
    def __init__(self, group: Group, words: list[str]) -> None:
        self.group = group
        self.id, self.turn, self.phase = int(words[1]), int(words[2]), int(words[3])
        self.config: dict[str, Any] = {**group.properties, "bootstrap.servers": words[4], "logger": self, "error_cb": self.on_error}
        self.joined = threading.Event()
        self.next = 0  # when the next produce or commit is due
        self.fatal = False
        self.commit_due = self.commit_sent = 0  # of the unfinished commit
        self.offsets: dict[int, int] = {}  # to commit, by partition
        self.sent: dict[str, int] = {}  # when the latest fetch began, by broker
        self.counted: dict[str, set[str]] = {}  # the outcomes of that fetch, by broker

    def run(self) -> None:
        emit("thread", self.id, threading.get_native_id())
        self.joined.wait()
        wait = self.phase
        while True:
            self.fatal = False
            (self.consume if self.group.consumes else self.produce)(wait)
            wait = 0
            time.sleep(PAUSE)

    def produce(self, wait: int) -> None:
        """Returns when the producer has had a fatal error."""
        producer = Producer(self.config)
        self.up(wait)
        while not self.fatal:
            left = (self.next - time.monotonic_ns()) / 1e9
            producer.poll(max(left, 0))
            if time.monotonic_ns() >= self.next:
                self.send(producer, self.due())
        producer.purge()
        producer.flush(PAUSE)

    def send(self, producer: Producer, began: int) -> None:
        partition = self.turn % self.group.partitions

        def delivered(error: KafkaError | None, _message: Message | None) -> None:
            emit("produced", self.id, began, partition, int(error is None))
            self.done(began, began, error)
            if error is None:
                emit("records", self.id, began, 1)

        try:
            producer.produce(self.group.topic, self.group.value, partition=partition, on_delivery=delivered)
        except BufferError:
            delivered(KafkaError(KafkaError._QUEUE_FULL), None)
        except KafkaException as e:  # the library would refuse every record until its next metadata refresh
            delivered(e.args[0], None)
            self.fatal = True
        self.turn += 1

    def consume(self, wait: int) -> None:
        consumer = Consumer({**self.config, "debug": "fetch,msg", "on_commit": self.on_commit})
        partitions = [TopicPartition(self.group.topic, p) for p in range(self.group.partitions)]
        consumer.assign(partitions)
        self.up(wait)
        retry = 0.0  # when to look for partitions that an error has left without a position
        while True:
            self.commit(consumer)
            if not self.poll(consumer):
                retry = retry or time.monotonic() + PAUSE
            if retry and time.monotonic() >= retry:
                retry = 0.0
                if len(self.offsets) < len(partitions):  # the library does not repeat a failed OffsetFetch
                    consumer.assign(partitions)

    def poll(self, consumer: Consumer) -> bool:
        """Returns False after an error."""
        began = time.monotonic_ns()
        records, ok = 0, True
        for message in consumer.consume(500, POLL if self.commit_due else min(POLL, max(self.next - began, 0) / 1e9)):
            error = message.error()
            if error is None:
                self.offsets[message.partition()] = message.offset() + 1
                records += 1
            elif error.code() != KafkaError._PARTITION_EOF:
                emit("failed", self.id, began, "*")
                self.ended(began, error)
                ok = False
        if records:
            emit("records", self.id, began, records)
        return ok

    def commit(self, consumer: Consumer) -> None:
        if not self.commit_due and time.monotonic_ns() >= self.next:
            self.commit_due = self.due()
        if self.commit_due and not self.commit_sent and len(self.offsets) == self.group.partitions:
            self.commit_sent = time.monotonic_ns()
            # Without explicit offsets the library sends nothing if there was no new record.
            consumer.commit(offsets=[TopicPartition(self.group.topic, p, offset) for p, offset in self.offsets.items()], asynchronous=True)

    def on_commit(self, error: KafkaError | None, partitions: list[TopicPartition]) -> None:
        if self.commit_sent and (error is None or error.code() != KafkaError._NO_OFFSET):  # that is from enable.auto.commit
            self.done(self.commit_due, self.commit_sent, error or next((p.error for p in partitions if p.error), None))
            self.commit_due = self.commit_sent = 0

    def up(self, wait: int) -> None:
        self.next = time.monotonic_ns() + wait
        emit("up", self.id, self.next)

    def due(self) -> int:
        """Announces a produce or commit, and skips the intervals that the application has missed."""
        now = time.monotonic_ns()
        self.next += (max(now - self.next, 0) // self.group.every + 1) * self.group.every
        emit("due", self.id, now)
        return now

    def done(self, due: int, began: int, error: KafkaError | None) -> None:
        emit("done", self.id, began, due, int(error is None))
        self.ended(began, error)

    def ended(self, began: int, error: KafkaError | None) -> None:
        if error is None:
            emit("ended", self.id, began, "ok", "")
        else:
            emit("ended", self.id, began, "denied" if error.code() in DENIED else "error", describe(error))

    def on_error(self, error: KafkaError) -> None:
        self.fatal = self.fatal or error.fatal()
        if error.code() != KafkaError._ALL_BROKERS_DOWN:  # it follows the error that has the cause
            os.write(1, f"WARN {describe(error)[:500]}\n".encode(errors="replace"))

    def log(self, level: int, _format: str, facility: str, _client: str, text: str) -> None:
        if level >= 30 or facility == "FAIL":
            os.write(1, f"WARN {text.split(']: ', 1)[-1][:500]}\n".encode(errors="replace"))
        elif facility != "FETCH":
            return
        elif request := REQUEST.match(text):
            self.sent[request[1]] = time.monotonic_ns()
            self.counted[request[1]] = set()
            self.offsets.setdefault(int(request[2]), int(request[3]))
        elif response := RESPONSE.match(text):
            self.fetched(response[1], int(response[2]), response[3])

    def fetched(self, broker: str, partition: int, result: str) -> None:
        began = self.sent.get(broker, 0)
        emit("fetched" if result == "Success" else "failed", self.id, began, partition)
        outcome = "ok" if result == "Success" else "denied" if "authorization failed" in result else "error"
        if outcome not in self.counted.setdefault(broker, set()):  # one response has a line for each partition
            self.counted[broker].add(outcome)
            emit("ended", self.id, began, outcome, "" if outcome == "ok" else result)


def crash(args: Any) -> None:
    traceback.print_exception(args.exc_type, args.exc_value, args.exc_traceback)
    os._exit(1)


def main() -> None:
    threading.excepthook = crash
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))  # as a JVM does
    properties: dict[str, str] = {}
    apps: dict[str, App] = {}
    for line in sys.stdin:
        words = [unquote_plus(word) for word in line.rstrip("\n").split(" ")]
        if words[0] == "set":
            properties[words[1]] = words[2]
        elif words[0] == "prepare":
            group = Group(properties, words)
            group.check()
        elif words[0] == "start":
            apps[words[1]] = App(group, words)
            threading.Thread(target=apps[words[1]].run, daemon=True).start()
        else:
            apps[words[1]].joined.set()
    os._exit(0)


main()
