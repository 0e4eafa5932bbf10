// Admin clients and a Streams application for the tests of acls suggest. The input and output are those of programs/README.md.

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

public final class Applications {
    public static void main(String[] args) throws Exception {
        JsonNode request = new ObjectMapper().readTree(new BufferedReader(new InputStreamReader(System.in)).readLine());
        Properties p = new Properties();
        p.put("bootstrap.servers", request.get("bootstrap").asText());
        p.put("security.protocol", "SASL_PLAINTEXT");
        p.put("sasl.mechanism", "PLAIN");
        p.put("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=" + request.get("user")
            + " password=" + request.get("password") + ";");
        String topic = request.get("topic").asText();
        try (Admin admin = Admin.create(p)) {
            switch (request.get("op").asText()) {
                case "admin" -> administer(admin, topic);
                case "create" -> create(admin, topic);
                default -> count(admin, p, topic, request.get("count").asInt(), args[0]);
            }
            System.out.println("{\"ok\": true}");
        } catch (Throwable e) {
            e.printStackTrace();
            System.out.println("{\"error\": \"" + e.getClass().getSimpleName() + "\"}");
        }
        System.out.println("{\"done\": true}");
        Runtime.getRuntime().halt(0);
    }

    private static void administer(Admin admin, String topic) throws Exception {
        admin.describeCluster().nodes().get();
        admin.listTopics().names().get();
        admin.listConsumerGroups().all().get();
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
        await(() -> admin.describeTopics(List.of(topic)).allTopicNames().get().containsKey(topic));
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        admin.describeConfigs(List.of(resource)).all().get();
        AlterConfigOp set = new AlterConfigOp(new ConfigEntry("retention.ms", "60000"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(set))).all().get();
        admin.deleteTopics(List.of(topic)).all().get();
    }

    // create reads the result of CreateTopics, which throws unless the principal has DESCRIBE_CONFIGS on the topic.
    private static void create(Admin admin, String topic) throws Exception {
        CreateTopicsResult result = admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1)));
        result.topicId(topic).get();
        result.numPartitions(topic).get();
    }

    // count processes the input exactly once, waits until the repartition topic is purged, and restores its store after a restart.
    private static void count(Admin admin, Properties p, String topic, int records, String stateDir) throws Exception {
        p.put("application.id", topic);
        p.put("state.dir", stateDir);
        p.put("processing.guarantee", "exactly_once_v2");
        p.put("repartition.purge.interval.ms", 100);
        p.put("statestore.cache.max.bytes", 0);
        p.put("session.timeout.ms", 6000);
        p.put("heartbeat.interval.ms", 500);
        p.put("default.key.serde", Serdes.StringSerde.class);
        p.put("default.value.serde", Serdes.StringSerde.class);
        AtomicLong counted = new AtomicLong();
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(topic)
            .groupBy((key, value) -> "all", Grouped.as("all"))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream()
            .peek((key, n) -> counted.set(n))
            .mapValues(n -> n.toString())
            .to(topic + "-out");
        Topology topology = builder.build();

        KafkaStreams first = new KafkaStreams(topology, p);
        first.start();
        await(() -> counted.get() == records);
        TopicPartition purged = new TopicPartition(topic + "-all-repartition", 0);
        await(() -> admin.listOffsets(Map.of(purged, OffsetSpec.earliest())).all().get().get(purged).offset() >= records);
        first.close();

        KafkaStreams second = new KafkaStreams(topology, p);
        second.start();
        await(() -> second.state() == KafkaStreams.State.RUNNING);
        second.close();
    }

    // await polls until the condition holds. A broker learns of a new topic a moment after the controller has created it.
    private static void await(Callable<Boolean> condition) throws Exception {
        for (;; Thread.sleep(50)) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (ExecutionException e) {
                if (!(e.getCause() instanceof UnknownTopicOrPartitionException)) {
                    throw e;
                }
            }
        }
    }
}
