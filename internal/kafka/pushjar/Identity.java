package brokerlab;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.*;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.ApiVersionsResponseData.ApiVersion;

/** Tells from an ApiVersions response whether a broker is brokerlab's. The Go package identity has the same rules, and explains them. */
final class Identity {
    private static final int MARKER_TAG = 0x626c;
    private static final byte[] MARKER_VALUE = "brokerlab".getBytes(UTF_8);

    // The APIs of the releases without a marker, as KEY:MIN-MAX.
    private static final String FIXED_APIS = "17:0-1 18:0-5 29:1-3 30:1-3 31:1-3 34:1-2 36:0-2 48:0-1 49:0-1 50:0-0 51:0-0 55:0-2 57:0-2 "
        + "60:0-2 64:0-0";
    private static final String ENGINE_APIS = "0:0-13 1:4-18 2:1-11 3:0-13 8:2-10 9:1-10 10:0-6 11:0-9 12:0-4 13:0-5 14:0-5 15:0-6 16:0-5 "
        + "19:2-7 20:1-6 21:0-2 22:0-5 23:2-4 24:0-3 25:0-4 26:0-5 28:0-6 32:1-4 33:0-2 35:1-5 37:0-3 42:0-2 43:0-2 44:0-1 45:0-1 "
        + "46:0-0 47:0-0 61:0-0 65:0-0 66:0-2 68:0-1 69:0-1 74:0-1 75:0-0 76:1-1 77:1-1 78:1-2 79:1-2 90:0-1 91:0-0 92:0-0";
    private static final int FIRST_PRIVATE_KEY = 10001;
    private static final int LAST_PRIVATE_KEY = 10008;

    private Identity() {}

    static boolean isBrokerlab(ApiVersionsResponseData response) {
        boolean marked = response.unknownTaggedFields().stream()
            .anyMatch(field -> field.tag() == MARKER_TAG && Arrays.equals(field.data(), MARKER_VALUE));
        return marked || isUnmarkedRelease(response.apiKeys());
    }

    private static boolean isUnmarkedRelease(Iterable<ApiVersion> listed) {
        Map<Short, ApiVersion> missing = parse(FIXED_APIS);
        Map<Short, ApiVersion> engine = parse(ENGINE_APIS);
        int privateKeys = 0;
        int movableKeys = 0;
        for (ApiVersion api : listed) {
            ApiVersion fixed = missing.remove(api.apiKey());
            ApiVersion widest = engine.get(api.apiKey());
            if (fixed != null) {
                if (api.minVersion() != fixed.minVersion() || api.maxVersion() != fixed.maxVersion()) return false;
            } else if (widest != null) {
                if (api.minVersion() < widest.minVersion() || api.maxVersion() > widest.maxVersion()) return false;
            } else if (api.minVersion() != 0 || api.maxVersion() != 0) {
                return false;
            } else if (api.apiKey() >= FIRST_PRIVATE_KEY && api.apiKey() <= LAST_PRIVATE_KEY) {
                privateKeys++;
            } else {
                movableKeys++;
            }
        }
        boolean allOrNoPrivate = privateKeys == 0 || privateKeys == LAST_PRIVATE_KEY - FIRST_PRIVATE_KEY + 1;
        boolean oneOrTwoMovable = movableKeys == 1 || movableKeys == 2;
        return missing.isEmpty() && allOrNoPrivate && oneOrTwoMovable;
    }

    private static Map<Short, ApiVersion> parse(String table) {
        Map<Short, ApiVersion> apis = new HashMap<>();
        for (String row : table.split(" ")) {
            String[] numbers = row.split("[:-]");
            ApiVersion api = new ApiVersion().setMinVersion(Short.parseShort(numbers[1])).setMaxVersion(Short.parseShort(numbers[2]));
            apis.put(Short.valueOf(numbers[0]), api);
        }
        return apis;
    }
}
