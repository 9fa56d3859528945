# Additional flags for k3s on one node. `role` is "server" or "agent". For example:
#   if role == "server" then [ "--kube-apiserver-arg=audit-log-maxage=30" ] else [ ]
{ role, node }: [ ]
