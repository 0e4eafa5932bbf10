import org.apache.kafka.common.protocol.Errors;

/** Prints each of Kafka's errors on a line: its code and its exception class. */
public class PrintErrors {
    public static void main(String[] args) {
        for (Errors e : Errors.values()) {
            if (e != Errors.NONE) {
                System.out.println(e.code() + " " + e.exceptionName());
            }
        }
    }
}
