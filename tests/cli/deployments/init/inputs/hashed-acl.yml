services:
  a:
    image: valkey/valkey:9.1
    environment:
      PW: canary
    command:
    - sh
    - -c
    - |
      sum=$$(printf %s "$$PW" | sha256sum | cut -c1-64)
      echo "user default on #$$sum ~* &* +@all" > /tmp/v.conf
      exec valkey-server /tmp/v.conf --masterauth "$$PW"
  b:
    image: valkey/valkey:9.1
    environment:
      PW: canary
    command:
    - sh
    - -c
    - |
      sum=$$(printf %s "$$PW" | sha256sum | cut -c1-64)
      echo "user default on #$$sum ~* &* +@all" > /tmp/v.conf
      exec valkey-server /tmp/v.conf --masterauth "$$PW" --replicaof a 6379
