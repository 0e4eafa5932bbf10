package brokerlab;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import org.apache.kafka.common.message.ApiVersionsResponseData;

/** Tells from an ApiVersions response whether a broker is brokerlab's. The Go package identity has the same rule, and explains it. */
final class Identity {
    private static final int MARKER_TAG = 0x626c;
    private static final byte[] MARKER_VALUE = "brokerlab".getBytes(UTF_8);

    private Identity() {}

    static boolean isBrokerlab(ApiVersionsResponseData response) {
        return response.unknownTaggedFields().stream()
            .anyMatch(field -> field.tag() == MARKER_TAG && Arrays.equals(field.data(), MARKER_VALUE));
    }
}
