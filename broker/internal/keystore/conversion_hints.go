package keystore

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// The functions in this file return hints with a command that converts a store which brokerlab cannot read. The command
// is at the end of the hint, so that it is easy to copy. It writes a new file next to the old one, and prompts for the
// passwords.

const legacyProviderFlags = "-provider default -provider legacy"

// convertToJKSHint returns the hint for converting the store at the given path to JKS with keytool.
func convertToJKSHint(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type JKS: keytool -importkeystore -srckeystore %s -destkeystore %s -deststoretype JKS",
		textfmt.ShellQuote(location), convertedPath(location, ".jks"))
}

// convertKeyPasswordHint returns the conversion hint for a PKCS12 file whose key has a different password than the
// store. The command reads the file as type JKS, because only then does keytool prompt for the key's password.
func convertKeyPasswordHint(location string) string {
	return convertToJKSHint(location) + " -srcstoretype JKS"
}

// convertDERHint returns the hint for converting a single DER certificate to PEM.
func convertDERHint(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type PEM and no password: openssl x509 -inform der -in %s -out %s",
		textfmt.ShellQuote(location), convertedPath(location, ".pem"))
}

// convertToPEMHint returns the hint for extracting the certificates of a PKCS12 file as PEM.
func convertToPEMHint(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type PEM and no password: openssl pkcs12 -nokeys %s -in %s -out %s",
		legacyProviderFlags, textfmt.ShellQuote(location), convertedPath(location, ".pem"))
}

// reencryptPEMHint returns the conversion hint for a PEM key whose encryption is not supported. For an inline key (the
// location is ""), the command re-encrypts the key. For a file, it converts the file to PKCS12.
func reencryptPEMHint(location string) string {
	if location == "" {
		return "Save it as key.pem, convert it, and use the new key: openssl pkcs8 -topk8 -v2 aes-256-cbc " +
			legacyProviderFlags +
			" -in key.pem -out key-converted.pem"
	}
	return fmt.Sprintf("Convert the file, and use the new one with type PKCS12 and ssl.keystore.password: openssl pkcs12 -export %s -in %s -out %s",
		legacyProviderFlags, textfmt.ShellQuote(location), convertedPath(location, ".p12"))
}

// convertedPath returns the name of the converted file, quoted for a shell.
func convertedPath(location, extension string) string {
	return textfmt.ShellQuote(strings.TrimSuffix(location, filepath.Ext(location)) + "-converted" + extension)
}
