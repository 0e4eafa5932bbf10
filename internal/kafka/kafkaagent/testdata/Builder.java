import org.apache.kafka.common.security.auth.AuthenticationContext;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder;

/** A custom principal builder that prints who calls it. */
public class Builder extends DefaultKafkaPrincipalBuilder {
    public Builder() {
        super(null, null);
    }

    @Override
    public KafkaPrincipal build(AuthenticationContext context) {
        System.out.println("builder called by " + Thread.currentThread().getName());
        return new KafkaPrincipal("Team", "custom");
    }
}
