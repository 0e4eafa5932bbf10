import java.nio.file.*;
import java.util.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.tools.AclCommand;

/** Arguments: SERVER FILE... Gives each line of a file, split at NUL, to Kafka's tool, and writes the stored ACLs to FILE.acls. */
public class Replay {
    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            for (String file : Arrays.copyOfRange(args, 1, args.length)) {
                for (String line : Files.readAllLines(Path.of(file))) {
                    settle(admin);
                    AclCommand.main(("--bootstrap-server\0" + args[0] + "\0--force\0" + line).split("\0", -1));
                }
                settle(admin);
                List<String> lines = new ArrayList<>();
                for (AclBinding b : admin.deleteAcls(List.of(AclBindingFilter.ANY)).all().get()) {
                    ResourcePattern p = b.pattern();
                    AccessControlEntry e = b.entry();
                    if (!e.principal().equals("Marker:m")) {
                        lines.add(String.join("|", "" + p.resourceType(), p.name(), "" + p.patternType(), e.principal(), e.host(), "" + e.operation(), "" + e.permissionType()));
                    }
                }
                Files.write(Path.of(file + ".acls"), lines);
            }
        }
    }

    /** Waits until the broker has applied all earlier changes. */
    static void settle(Admin admin) throws Exception {
        AclBinding marker = new AclBinding(new ResourcePattern(ResourceType.DELEGATION_TOKEN, UUID.randomUUID().toString(), PatternType.LITERAL),
            new AccessControlEntry("Marker:m", "*", AclOperation.DESCRIBE, AclPermissionType.ALLOW));
        admin.createAcls(List.of(marker)).all().get();
        while (admin.describeAcls(marker.toFilter()).values().get().isEmpty()) {
            Thread.sleep(5);
        }
    }
}
