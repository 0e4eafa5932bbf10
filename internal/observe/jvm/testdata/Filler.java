import java.io.*;
import java.nio.ByteBuffer;
import java.util.*;

/** Uses memory as each line of its input says, and writes "done" to its standard error after each. */
public class Filler {
    static final List<Object> held = new LinkedList<>();
    static final List<Object> pinned = new LinkedList<>();
    static PrintStream log = System.out;

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        System.err.println("done");
        for (String line; (line = in.readLine()) != null; System.err.println("done")) {
            try {
                run(line.split(" ", 2));
            } catch (OutOfMemoryError e) {
                held.clear();
                e.printStackTrace(log);
            }
        }
    }

    static void run(String[] words) throws IOException {
        switch (words[0]) {
            case "print": log.println(words[1]); break;
            case "log": log.close(); log = new PrintStream(new FileOutputStream(words[1]), true); break;
            case "hold": hold(Integer.parseInt(words[1])); break;
            case "pin": pinned.add(new byte[100]); break; // stays, above what is held
            case "drop": held.clear(); break;
            case "collect": for (int i = 0; i < 5; i++) System.gc(); break;
            case "heap": hold(Integer.MAX_VALUE / 1024); break;
            case "direct": while (true) held.add(ByteBuffer.allocateDirect(1 << 20));
            case "thrash": thrash(); break;
            default: throw new IOException("unknown command " + words[0]);
        }
    }

    static void hold(int mebibytes) {
        for (int i = 0; i < mebibytes * 1024; i++) held.add(new byte[984]); // 1 KiB with its header and its node
    }

    /** Keeps the heap full without logging an error, until the process is killed. */
    static void thrash() {
        System.err.println("done");
        while (true) {
            try {
                held.add(new byte[984]);
            } catch (OutOfMemoryError e) {
                for (int i = 0; i < 100; i++) held.remove(0);
            }
        }
    }
}
