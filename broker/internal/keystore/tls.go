package keystore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
)

// Options holds the ssl.* properties of one listener or client.
type Options struct {
	Identity Store
	Trust    Store
	// EnabledProtocols holds Java's names of TLS versions. Empty means TLSv1.2 and TLSv1.3.
	EnabledProtocols []string
	// CipherSuites holds Java's names of cipher suites. Empty means Go's defaults.
	CipherSuites []string
	// ClientAuth is "none", "requested" or "required". Empty means "none".
	ClientAuth string
	// Endpoint is a client's ssl.endpoint.identification.algorithm. It is "https" in upper or lower case, or empty to
	// skip host name verification.
	Endpoint string
}

// ServerConfig builds a listener's TLS configuration, with session tickets enabled and Go's default curves. The
// warnings describe settings that cannot be honoured exactly, and doubtful keys and certificates. The error joins all
// problems, each an [*Error].
func ServerConfig(o Options) (c *tls.Config, warnings []string, err error) {
	c = &tls.Config{VerifyConnection: verifyClientUsage}
	var problems []error
	addProblem := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	var keyWarnings, trustWarnings []string
	c.Certificates, keyWarnings, err = LoadIdentities(o.Identity)
	addProblem(err)
	c.ClientCAs, trustWarnings, err = LoadTrust(o.Trust)
	addProblem(err)
	switch o.ClientAuth {
	case "", "none":
		c.ClientAuth = tls.NoClientCert
	case "requested":
		c.ClientAuth = tls.VerifyClientCertIfGiven
	case "required":
		c.ClientAuth = tls.RequireAndVerifyClientCert
	default:
		addProblem(propertyError("ssl.client.auth", "%q is not one of none, requested, required", o.ClientAuth))
	}
	warnings, err = o.setVersionsAndSuites(c)
	addProblem(err)
	warnings = slices.Concat(keyWarnings, trustWarnings, warnings)
	if len(problems) > 0 {
		return nil, warnings, errors.Join(problems...)
	}
	return c, warnings, nil
}

// ClientConfig builds a client's TLS configuration. Pass it to [tlsparams.ForHost] before dialing. The error joins all
// problems, each an [*Error].
func ClientConfig(o Options) (c *tls.Config, warnings []string, err error) {
	c = &tls.Config{}
	var problems []error
	addProblem := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	var keyWarnings, trustWarnings []string
	// Kafka ignores the type and the key password if there is no key store
	if o.Identity != (Store{Type: o.Identity.Type, KeyPassword: o.Identity.KeyPassword}) {
		c.Certificates, keyWarnings, err = LoadIdentities(o.Identity)
		addProblem(err)
	}
	c.RootCAs, trustWarnings, err = LoadTrust(o.Trust)
	addProblem(err)
	switch {
	case o.Endpoint == "":
		c.InsecureSkipVerify = true // VerifyConnection still verifies the chain
		c.VerifyConnection = func(s tls.ConnectionState) error { return tlsparams.VerifyChain(s, c.RootCAs) }
	case !strings.EqualFold(o.Endpoint, "https"):
		addProblem(propertyError("ssl.endpoint.identification.algorithm",
			"%q is not supported (allowed: https, or empty to skip host name verification)", o.Endpoint))
	}
	warnings, err = o.setVersionsAndSuites(c)
	addProblem(err)
	warnings = slices.Concat(keyWarnings, trustWarnings, warnings)
	if len(problems) > 0 {
		return nil, warnings, errors.Join(problems...)
	}
	return c, warnings, nil
}

// setVersionsAndSuites sets c.MinVersion, c.MaxVersion and c.CipherSuites.
func (o Options) setVersionsAndSuites(c *tls.Config) (warnings []string, err error) {
	with12, with13, warnings, err := o.parseVersions()
	if err != nil {
		return warnings, err
	}
	if len(o.CipherSuites) > 0 {
		ids, suites13, suiteWarnings, err := parseCipherSuites(o.CipherSuites)
		warnings = append(warnings, suiteWarnings...)
		if err != nil {
			return warnings, err
		}
		c.CipherSuites = ids
		with12 = with12 && len(ids) > 0
		with13 = with13 && suites13
		if !with12 && !with13 {
			return warnings, propertyError("ssl.cipher.suites",
				"none of the cipher suites can be used with ssl.enabled.protocols")
		}
	}
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	if !with12 {
		c.MinVersion = tls.VersionTLS13
	}
	if !with13 {
		c.MaxVersion = tls.VersionTLS12
	}
	return warnings, nil
}

// parseVersions reports whether ssl.enabled.protocols enables TLS 1.2 and TLS 1.3. Older protocols, which Java 17 knows
// but disables, are skipped with a warning.
func (o Options) parseVersions() (with12, with13 bool, warnings []string, err error) {
	if len(o.EnabledProtocols) == 0 {
		return true, true, nil, nil
	}
	for _, p := range o.EnabledProtocols {
		switch p {
		case "TLSv1.2":
			with12 = true
		case "TLSv1.3":
			with13 = true
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello":
			warnings = append(warnings, fmt.Sprintf("ssl.enabled.protocols: %s is disabled, as in Java", p))
		default:
			return false, false, warnings, propertyError("ssl.enabled.protocols",
				"unsupported protocol %q: use TLSv1.2 and TLSv1.3", p)
		}
	}
	if !with12 && !with13 {
		return false, false, warnings, propertyError("ssl.enabled.protocols",
			"none of %s can be used: use TLSv1.2 and TLSv1.3", strings.Join(o.EnabledProtocols, ", "))
	}
	return with12, with13, warnings, nil
}

// parseCipherSuites converts Java's names of cipher suites to the IDs of TLS 1.2 suites. with13 reports whether the
// list has a TLS 1.3 suite, in which case Go offers all three.
func parseCipherSuites(names []string) (ids []uint16, with13 bool, warnings []string, err error) {
	known := map[string]*tls.CipherSuite{}
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		known[s.Name] = s
	}
	suiteNamePattern := regexp.MustCompile(`\ATLS_[A-Za-z0-9_]+_WITH_[A-Z0-9_]+\z`)
	count13 := 0
	for _, name := range names {
		ianaName := "TLS_" + strings.TrimPrefix(strings.TrimPrefix(name, "SSL_"), "TLS_")
		suite := known[ianaName]
		switch {
		case suite != nil && slices.Contains(suite.SupportedVersions, tls.VersionTLS12):
			ids = append(ids, suite.ID)
			if suite.Insecure {
				warnings = append(warnings, fmt.Sprintf("ssl.cipher.suites: %s is weak", name))
			}
		case suite != nil:
			count13++
		case name == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV": // a signalling value, not a real suite
		case suiteNamePattern.MatchString(ianaName):
			warnings = append(warnings, fmt.Sprintf("ssl.cipher.suites: %s is not supported and is ignored", name))
		default:
			return nil, false, warnings, propertyError("ssl.cipher.suites", "unsupported cipher suite %q", name)
		}
	}
	const all13 = 3
	if count13 > 0 && count13 < all13 {
		warnings = append(warnings,
			"ssl.cipher.suites: TLS 1.3 suites cannot be selected individually; all three are enabled")
	}
	return ids, count13 > 0, warnings, nil
}
