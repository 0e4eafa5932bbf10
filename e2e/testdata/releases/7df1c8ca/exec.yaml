# yaml-language-server: $schema=../docs/lab.schema.json
# Your own program as a node, with a port exposed on the host.
#
#   brokerlab lab up examples/exec.yaml
#   brokerlab lab exec exec office -- python3 -c 'import urllib.request as u; print(u.urlopen("http://web:29180").status)'
#   python3 -c 'import urllib.request as u; print(u.urlopen("http://127.0.0.1:29180").status)'
#   brokerlab lab down exec
name: exec

nodes:
  web:
    kind: exec
    cmd: [python3, -m, http.server, "29180"]
    expose: [29180]

subnets:
  office: {cidr: 10.1.0.0/24}
