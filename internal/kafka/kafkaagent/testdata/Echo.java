import java.util.Scanner;

/** Echoes lines until its input ends. With the argument "kafka", it has a thread that is named like Kafka's network threads. */
public class Echo {
    public static void main(String[] args) {
        if (args.length > 0 && args[0].equals("kafka")) {
            Thread thread = new Thread(() -> {
                while (true) java.util.concurrent.locks.LockSupport.park();
            }, "data-plane-kafka-network-thread-1-ListenerName(PLAIN)-PLAINTEXT-0");
            thread.setDaemon(true);
            thread.start();
        }
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String line = in.nextLine();
            System.out.println(line.equals("is java.lang open?") ? Thread.class.getModule().isOpen("java.lang", Echo.class.getModule()) : line);
        }
    }
}
