# The cluster in virtual-ip.nix with another init node, a third control plane node and a second worker.
let
  before = import ./virtual-ip.nix;
  node = name: ip: {
    inherit name ip;
    hostname = "${name}.lan";
  };
in
before
// {
  join = builtins.elemAt before.controlPlane 1;
  controlPlane = before.controlPlane ++ [ (node "cp-03" "10.0.0.13") ];
  workers = before.workers ++ [ (node "w-02" "10.0.0.22") ];
}
