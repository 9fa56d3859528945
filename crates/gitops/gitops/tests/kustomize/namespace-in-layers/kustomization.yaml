# The outer namespace wins, and subjects follow.
namespace: outer
resources: [../namespace]
