package brokerlab;

import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.Scanner;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.protocol.ByteBufferAccessor;

/** Prints for each line, an ApiVersions v3 response in base64, whether the jar takes it for brokerlab's. */
public final class Identify {
    public static void main(String[] args) {
        Scanner lines = new Scanner(System.in);
        while (lines.hasNextLine()) {
            ByteBuffer body = ByteBuffer.wrap(Base64.getDecoder().decode(lines.nextLine()));
            System.out.println(Identity.isBrokerlab(new ApiVersionsResponseData(new ByteBufferAccessor(body), (short) 3)));
        }
    }
}
