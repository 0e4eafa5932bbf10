// Defaults prints a line KEY=DEFAULT for each broker config of the Apache Kafka on the class path.
import org.apache.kafka.common.config.ConfigDef;

public class Defaults {
    public static void main(String[] args) {
        for (ConfigDef.ConfigKey key : kafka.server.KafkaConfig.configDef().configKeys().values()) {
            String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
            System.out.println(key.name + "=" + value);
        }
    }
}
