---
node_cidr: 192.168.1.0/24
cluster_api_addr: 192.168.1.2
cluster_gateway_addr: 192.168.1.3
cluster_dns_gateway_addr: 192.168.1.4
cloudflare_gateway_addr: 192.168.1.5
repository_name: example/home
cloudflare_domain: example.com
cloudflare_token: cloudflare-t0ken
