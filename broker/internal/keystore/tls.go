package keystore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

// Options holds the ssl.* properties of one listener or client.
type Options struct {
	Identity Store
	Trust    Store
	// EnabledProtocols holds Java's names of TLS versions. Empty means TLSv1.2 and TLSv1.3.
	EnabledProtocols []string
	// CipherSuites holds Java's names of cipher suites. Empty means Go's defaults.
	CipherSuites []string
	// ClientAuth is a listener's ssl.client.auth: "none", "requested" or "required". Empty means "none".
	ClientAuth string
	// Endpoint is a client's ssl.endpoint.identification.algorithm. It is "https" in upper or lower case, or empty to
	// skip host name verification.
	Endpoint string
}

// ServerConfig builds a listener's TLS configuration, with session tickets enabled and Go's default curves. The
// warnings describe settings that cannot be honoured exactly, and doubtful keys and certificates. The error joins all
// problems, each an [*Error].
func ServerConfig(o Options) (config *tls.Config, warnings []string, err error) {
	config = &tls.Config{VerifyConnection: verifyClientUsage}
	var problems []error
	addProblem := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	var keyWarnings, trustWarnings []string
	config.Certificates, keyWarnings, err = LoadIdentities(o.Identity)
	addProblem(err)
	config.ClientCAs, trustWarnings, err = LoadTrust(o.Trust)
	addProblem(err)
	switch o.ClientAuth {
	case "", "none":
		config.ClientAuth = tls.NoClientCert
	case "requested":
		config.ClientAuth = tls.VerifyClientCertIfGiven
	case "required":
		config.ClientAuth = tls.RequireAndVerifyClientCert
	default:
		addProblem(propertyError("ssl.client.auth", "%q is not one of none, requested, required", o.ClientAuth))
	}
	warnings, err = o.setVersionsAndSuites(config)
	addProblem(err)
	warnings = slices.Concat(keyWarnings, trustWarnings, warnings)
	if len(problems) > 0 {
		return nil, warnings, errors.Join(problems...)
	}
	return config, warnings, nil
}

// ClientConfig builds a client's TLS configuration. Pass it to [tlsparams.ForHost] before dialing. The error joins all
// problems, each an [*Error].
func ClientConfig(o Options) (config *tls.Config, warnings []string, err error) {
	config = &tls.Config{}
	var problems []error
	addProblem := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	var keyWarnings, trustWarnings []string
	// Load a key store only if a property other than the type and the key password is set. Kafka ignores those two if
	// there is no key store.
	if o.Identity != (Store{Type: o.Identity.Type, KeyPassword: o.Identity.KeyPassword}) {
		config.Certificates, keyWarnings, err = LoadIdentities(o.Identity)
		addProblem(err)
	}
	config.RootCAs, trustWarnings, err = LoadTrust(o.Trust)
	addProblem(err)
	switch {
	case o.Endpoint == "":
		config.InsecureSkipVerify = true //nolint:gosec // skips only the host name check: VerifyConnection verifies the chain
		config.VerifyConnection = func(s tls.ConnectionState) error { return tlsparams.VerifyChain(s, config.RootCAs) }
	case !strings.EqualFold(o.Endpoint, "https"):
		addProblem(propertyError("ssl.endpoint.identification.algorithm",
			"%q is not supported (allowed: https, or empty to skip host name verification)", o.Endpoint))
	}
	warnings, err = o.setVersionsAndSuites(config)
	addProblem(err)
	warnings = slices.Concat(keyWarnings, trustWarnings, warnings)
	if len(problems) > 0 {
		return nil, warnings, errors.Join(problems...)
	}
	return config, warnings, nil
}

// setVersionsAndSuites sets c.MinVersion, c.MaxVersion and c.CipherSuites from the options. If cipher suites are
// listed, a TLS version for which none is listed is disabled. It returns an error if no version remains.
func (o Options) setVersionsAndSuites(c *tls.Config) (warnings []string, err error) {
	useTLS12, useTLS13, warnings, err := o.parseVersions()
	if err != nil {
		return warnings, err
	}
	if len(o.CipherSuites) > 0 {
		ids, hasTLS13Suite, suiteWarnings, err := parseCipherSuites(o.CipherSuites)
		warnings = append(warnings, suiteWarnings...)
		if err != nil {
			return warnings, err
		}
		c.CipherSuites = ids
		hasTLS12 := useTLS12
		useTLS12 = useTLS12 && len(ids) > 0
		useTLS13 = useTLS13 && hasTLS13Suite
		isOnlyUnsupported := len(ids) == 0 && slices.ContainsFunc(o.CipherSuites, func(name string) bool {
			return strings.Contains(name, "_WITH_")
		})
		if !useTLS13 && hasTLS12 && isOnlyUnsupported {
			return warnings, propertyError("ssl.cipher.suites",
				"none of these TLS 1.2 suites is implemented in brokerlab: a broker with them needs --target kafka")
		}
		if !useTLS12 && !useTLS13 {
			return warnings, propertyError("ssl.cipher.suites",
				"none of the cipher suites can be used with ssl.enabled.protocols")
		}
	}
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	if !useTLS12 {
		c.MinVersion = tls.VersionTLS13
	}
	if !useTLS13 {
		c.MaxVersion = tls.VersionTLS12 //nolint:gosec // ssl.enabled.protocols asks for it
	}
	return warnings, nil
}

// parseVersions reports whether ssl.enabled.protocols enables TLS 1.2 and TLS 1.3. Older protocols, which Java 17 knows
// but disables, are skipped with a warning. It returns an error for an unknown protocol, or if neither version is
// enabled.
func (o Options) parseVersions() (useTLS12, useTLS13 bool, warnings []string, err error) {
	if len(o.EnabledProtocols) == 0 {
		return true, true, nil, nil
	}
	for _, p := range o.EnabledProtocols {
		switch p {
		case "TLSv1.2":
			useTLS12 = true
		case "TLSv1.3":
			useTLS13 = true
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello":
			warnings = append(warnings, fmt.Sprintf("ssl.enabled.protocols: %s is disabled, as in Java", p))
		default:
			return false, false, warnings, propertyError("ssl.enabled.protocols",
				"unsupported protocol %q: use TLSv1.2 and TLSv1.3", p)
		}
	}
	if !useTLS12 && !useTLS13 {
		return false, false, warnings, propertyError("ssl.enabled.protocols",
			"none of %s can be used: use TLSv1.2 and TLSv1.3", strings.Join(o.EnabledProtocols, ", "))
	}
	return useTLS12, useTLS13, warnings, nil
}

// parseCipherSuites converts Java's names of cipher suites to the IDs of TLS 1.2 suites, and reports whether the list
// has a TLS 1.3 suite. Go cannot select TLS 1.3 suites individually, and offers all three. A well-formed name that Go
// does not implement is skipped with a warning, and any other unknown name is an error.
func parseCipherSuites(names []string) (ids []uint16, hasTLS13Suite bool, warnings []string, err error) {
	suitesByName := map[string]*tls.CipherSuite{}
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		suitesByName[s.Name] = s
	}
	suiteNamePattern := regexp.MustCompile(`\ATLS_[A-Za-z0-9_]+_WITH_[A-Z0-9_]+\z`)
	tls13Count := 0
	for _, name := range names {
		ianaName := "TLS_" + strings.TrimPrefix(strings.TrimPrefix(name, "SSL_"), "TLS_")
		suite := suitesByName[ianaName]
		switch {
		case suite != nil && slices.Contains(suite.SupportedVersions, tls.VersionTLS12):
			ids = append(ids, suite.ID)
			if suite.Insecure {
				warnings = append(warnings, fmt.Sprintf("ssl.cipher.suites: %s is weak", name))
			}
		case suite != nil:
			tls13Count++
		case name == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV": // a signalling value, not a real suite
		case suiteNamePattern.MatchString(ianaName):
			warnings = append(warnings, fmt.Sprintf("ssl.cipher.suites: %s is not supported and is ignored", name))
		default:
			return nil, false, warnings, propertyError("ssl.cipher.suites", "unsupported cipher suite %q", name)
		}
	}
	const totalTLS13Suites = 3
	if tls13Count > 0 && tls13Count < totalTLS13Suites {
		warnings = append(warnings,
			"ssl.cipher.suites: TLS 1.3 suites cannot be selected individually; all three are enabled")
	}
	return ids, tls13Count > 0, warnings, nil
}
