# Engines before 27 give a new network another subnet. Nodes would then dial their old addresses outside this machine.
networks:
  lattice:
    ipam: { config: [{ subnet: 10.231.71.0/24 }] }
