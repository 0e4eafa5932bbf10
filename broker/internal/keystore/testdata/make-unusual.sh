#!/bin/sh
# Makes the stores in unusual/ from those of make.sh; password "changeit".
set -e
cd "$(dirname "$0")"
rm -rf unusual && mkdir unusual && cd unusual
kt() { keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass changeit "$@"; }
openssl pkcs12 -in ../ca.p12 -passin pass:changeit -nodes -nocerts | openssl pkey >ca.key
# leaf NAME SUBJECT EXTENSION [flags of openssl x509]: NAME.pem, the key and a certificate from the CA
leaf() {
	name=$1 subject=$2 && echo "$3" >ext && shift 3
	{ cat ../key.pem; openssl req -new -key ../key.pem -subj "$subject" | openssl x509 -req -CA ../ca.pem -CAkey ca.key -days 36500 -extfile ext "$@"; } >"$name.pem"
}
leaf cn-only /CN=localhost basicConstraints=CA:FALSE
leaf cn-address /CN=127.0.0.1 basicConstraints=CA:FALSE
leaf cn-and-ip /CN=localhost subjectAltName=IP:127.0.0.1
leaf cn-and-dns /CN=localhost subjectAltName=DNS:other.example
leaf sha1 /CN=localhost subjectAltName=DNS:localhost -sha1
leaf negative /CN=localhost subjectAltName=DNS:localhost -set_serial -5
openssl req -x509 -new -key ../key.pem -subj "/CN=Other CA" -days 36500 -out other-ca.pem
for cipher in PBE-SHA1-3DES PBE-MD5-DES; do
	openssl pkcs8 -topk8 -v1 $cipher -provider default -provider legacy -in ../key.pem -passout pass:changeit | cat - ../chain.pem >$cipher.pem
done
# A key without its issuer, and the CA as a trusted entry.
openssl pkcs12 -export -in ../client.pem -name new -passout pass:changeit -out leaf-and-ca.p12
cp leaf-and-ca.p12 two.p12
kt -importcert -alias ca -file ../ca.pem -keystore leaf-and-ca.p12
# A key with its chain, and another CA as a trusted entry.
cp ../server.p12 chain-and-other.p12
kt -importcert -alias other -file other-ca.pem -keystore chain-and-other.p12
# A self-signed key before the one that the CA signed.
kt -genkeypair -alias former -keyalg EC -dname CN=former -validity 36500 -keystore two.p12
kt -importkeystore -srckeystore two.p12 -srcstorepass changeit -destkeystore two.jks -deststoretype JKS
kt -genkeypair -alias dsa -keyalg DSA -dname CN=dsa -validity 36500 -keystore two.jks -keypass changeit
cp two.p12 two-and-ca.p12
kt -importcert -alias ca -file ../ca.pem -keystore two-and-ca.p12
kt -importkeystore -srckeystore ../server.jks -srcstorepass changeit -destkeystore server.jceks -deststoretype JCEKS
openssl pkcs12 -export -nokeys -in ../ca.pem -passout pass:changeit -out unmarked.p12
kt -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE -J-Dkeystore.pkcs12.macAlgorithm=NONE -importcert -alias ca -file ../ca.pem -keystore unprotected.p12
openssl pkcs12 -export -legacy -nokeys -in ../ca.pem -passout pass:changeit -out unmarked-rc2.p12
openssl x509 -in ../ca.pem -outform der -out ca.der
cp ../trust.p12 secret.p12
kt -genseckey -alias secret -keyalg AES -keysize 128 -keystore secret.p12
# Opened as type JKS, a PKCS12 file takes a key password of its own.
cp ../server.p12 keypass.p12
kt -keypasswd -alias server -new secret2 -storetype JKS -keystore keypass.p12 -keypass changeit
cp ../trust.jks negative.jks
openssl x509 -in negative.pem | kt -importcert -alias negative -keystore negative.jks
# Keys and CAs that Java reads and Go does not. ML-DSA needs JDK 24.
for algorithm in RSASSA-PSS Ed448 ML-DSA; do
	kt -genkeypair -alias a -keyalg $algorithm -dname CN=$algorithm -validity 36500 -keystore $algorithm.p12
done
kt -importkeystore -srckeystore RSASSA-PSS.p12 -srcstorepass changeit -destkeystore RSASSA-PSS.jks -deststoretype JKS
openssl pkcs12 -in Ed448.p12 -passin pass:changeit -nodes -out Ed448.pem
openssl pkcs12 -in Ed448.p12 -passin pass:changeit -passout pass:changeit -out Ed448-encrypted.pem
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:brainpoolP256r1 -nodes -subj /CN=brainpool -days 36500 -keyout - >brainpool.pem
openssl pkcs12 -export -in brainpool.pem -passout pass:changeit -out brainpool.p12
for type in jks p12; do
	cp ../trust.$type brainpool-and-ca.$type
	openssl x509 -in brainpool.pem | kt -importcert -alias brainpool -keystore brainpool-and-ca.$type
done
rm -f ca.key ext ../ca.srl
