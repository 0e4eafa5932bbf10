package keystore

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// The commands that convert a store which no library reads. Each ends its message, so that it can be copied, writes a new file
// beside the old one, and prompts for the passwords.

const oldCiphers = "-provider default -provider legacy"

func convertToJKS(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type JKS: keytool -importkeystore -srckeystore %s -destkeystore %s -deststoretype JKS",
		textfmt.ShellQuote(location), converted(location, ".jks"))
}

// convertKeyPassword reads the PKCS12 file as type JKS, because only then does keytool ask for the key's password.
func convertKeyPassword(location string) string { return convertToJKS(location) + " -srcstoretype JKS" }

// convertDER converts a single certificate.
func convertDER(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type PEM and no password: openssl x509 -inform der -in %s -out %s",
		textfmt.ShellQuote(location), converted(location, ".pem"))
}

// convertToPEM extracts the certificates of a PKCS12 file.
func convertToPEM(location string) string {
	return fmt.Sprintf("Convert it, and use the new file with type PEM and no password: openssl pkcs12 -nokeys %s -in %s -out %s",
		oldCiphers, textfmt.ShellQuote(location), converted(location, ".pem"))
}

// convertPEM re-encrypts the key of a PEM key store, or an inline key if location is "".
func convertPEM(location string) string {
	if location == "" {
		return "Save it as key.pem, convert it, and use the new key: openssl pkcs8 -topk8 -v2 aes-256-cbc " + oldCiphers +
			" -in key.pem -out key-converted.pem"
	}
	return fmt.Sprintf("Convert the file, and use the new one with type PKCS12 and ssl.keystore.password: openssl pkcs12 -export %s -in %s -out %s",
		oldCiphers, textfmt.ShellQuote(location), converted(location, ".p12"))
}

func converted(location, extension string) string {
	return textfmt.ShellQuote(strings.TrimSuffix(location, filepath.Ext(location)) + "-converted" + extension)
}
