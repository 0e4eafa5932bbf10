# yaml-language-server: $schema=../docs/lab.schema.json
# A web server and a broker on the same port number, each in its own node. Clients reach both by name.
# The kernel's count for the broker excludes the web server, because ports are counted per network namespace.
#
#   brokerlab lab up examples/foreign-program.yaml
#   brokerlab lab exec foreign-program office -- kcat -L -b broker1:9092
#   brokerlab lab exec foreign-program office -- python3 -c 'import urllib.request as u; print(u.urlopen("http://web:9092").status)'
#   brokerlab lab exec foreign-program office -- brokerlab kernel show --bootstrap-server broker1:9092
#   brokerlab lab logs foreign-program web --tail 1
#   brokerlab lab down foreign-program
name: foreign-program

nodes:
  broker1: {kind: broker}
  web:
    kind: exec
    cmd: [python3, -u, -m, http.server, "9092"]
    ports: [9092]

subnets:
  office: {cidr: 10.1.0.0/24}
